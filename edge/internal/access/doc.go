// Package access identifies clients and checks whether they may use the node.
// [Identifier] finds a request's token, cookie or ticket, which package auth then
// verifies. [Origins] refuses requests of foreign web pages. [Rights] checks which
// topics a client may read.
package access
