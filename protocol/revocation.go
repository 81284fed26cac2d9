package protocol

import (
	"regexp"
	"strings"
	"time"
	"unicode"
)

// RevocationsTopic is the name on which the admin permission allows managing revocations. It stores no events.
const RevocationsTopic = "$revocations"

// MaxRevocationBatch is the most revocations in one request or one page.
const MaxRevocationBatch = 1000

// Revocation invalidates the tokens of one user, or one token. Exactly one of Subject and TokenID is set.
type Revocation struct {
	Subject string `json:"sub,omitempty"`
	TokenID string `json:"jti,omitempty"`
	// Before is the cut-off, in whole seconds: matching tokens with an earlier iat, or without one, are revoked.
	// In a request, zero means the time of the request.
	Before time.Time `json:"before,omitzero"`
	// Until is when the revocation expires. Zero means never.
	Until time.Time `json:"until,omitzero"`
}

var (
	tokenForm  = regexp.MustCompile(`eyJ[\w-]+\.eyJ[\w-]+\.[\w-]`)
	apiKeyForm = regexp.MustCompile(`\bpk_[\w-]{43}$`)
)

// CheckID returns a [BadRequest] error if the subject or token ID is almost certainly not the one
// that its author meant, so that a new revocation would match no token.
func (r Revocation) CheckID() error {
	switch id := r.Subject + r.TokenID; {
	case tokenForm.MatchString(id):
		return BadRequest.Errorf("this is a whole token; send the value of its claim jti, or of sub to revoke all of the user's tokens")
	case apiKeyForm.MatchString(id):
		return BadRequest.Errorf("this is an API key; to revoke it, delete its line from the file in --auth-keys-file")
	case strings.ContainsFunc(id, func(c rune) bool { return unicode.IsControl(c) || c == '\ufeff' }):
		return BadRequest.Errorf("the sub or jti %s contains a line end, another control character or a byte order mark; remove it", Quote(id))
	case strings.TrimSpace(id) != id:
		return BadRequest.Errorf("the sub or jti %s starts or ends with whitespace; remove it", Quote(id))
	}
	return nil
}

// RevocationList is the response to GET /v1/revocations.
type RevocationList struct {
	Revocations []Revocation `json:"revocations"`
	Next        string       `json:"next,omitempty"` // the after parameter of the next page; "" on the last
}
