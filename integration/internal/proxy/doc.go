// Package proxy runs reverse proxies in front of real nodes.
package proxy
