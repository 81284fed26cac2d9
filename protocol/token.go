package protocol

import (
	"encoding/json"
	"time"
)

// TokenSpec describes a new token.
type TokenSpec struct {
	Subject  string              // the user: sender of events, presence member and key of revocations
	Cap      map[string][]string // permissions by topic or pattern, such as {"orders.**": {"sub", "pub"}}
	Info     json.RawMessage     // shown to other members; nil: none
	Issuer   string              // "": none
	Audience string              // "": none
	Lifetime time.Duration
	ID       string  // jti; "": none
	Rate     float64 // events per second; 0: no limit
	CapClaim string  // the claim that holds Cap; "" means cap
}
