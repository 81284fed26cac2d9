package api

import "net/http"

// SenderVerified tells the router that the handler of a public route has authenticated the request by its head.
// Without it, the body has the short deadline and the small memory pool of unverified senders.
func SenderVerified(r *http.Request) {
	if body, ok := r.Body.(interface{ SenderVerified() }); ok {
		body.SenderVerified()
	}
}
