// Package consumer holds the progress of named readers, which is replicated with the partition that they read. Webhooks
// use it: the next leader of a partition continues deliveries where the last one stopped.
package consumer
