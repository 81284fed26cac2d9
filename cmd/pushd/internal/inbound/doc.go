// Package inbound receives the webhooks of other services, such as GitHub and Stripe, and publishes them as events.
//
// A [Source] says how a provider signs its requests and which topic stores them. The signature is the only credential.
// Nothing parses a body before it is verified. Afterwards, nothing in the request can make the publish invalid: an id,
// type, content type or header that an event cannot have is replaced or omitted, because some providers never retry.
//
// Sources are configuration, not replicated state. A [Service] is safe for concurrent use.
package inbound
