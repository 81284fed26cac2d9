// Package query parses requests that read events: topics, position, format and options,
// from the URL and headers, for all transports.
package query
