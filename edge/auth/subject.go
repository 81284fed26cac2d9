package auth

import (
	"encoding/json"
	"errors"

	"github.com/golang-jwt/jwt/v5"
)

// subjectError is the refusal of a token whose signature is valid.
type subjectError struct {
	error
	subject string
}

func (e *subjectError) Unwrap() error { return e.error }

// WithSubject adds the verified subject of a token to its refusal, which may be nil.
func WithSubject(err error, subject string) error {
	if err == nil || subject == "" {
		return err
	}
	return &subjectError{err, subject}
}

// SubjectOf returns the subject of a refused token whose signature is valid, and "" for any other error.
func SubjectOf(err error) string {
	if e, ok := errors.AsType[*subjectError](err); ok {
		return e.subject
	}
	return ""
}

// signedSubject returns the subject of a token whose other claims are malformed, "" unless its signature is valid.
func (a *Auth) signedSubject(token string) string {
	claims := jwt.MapClaims{}
	t, _, err := a.parser.ParseUnverified(token, claims)
	if err != nil {
		return ""
	}
	_, err = a.keyOf(t)
	if err != nil {
		return ""
	}
	subject, _ := claims["sub"].(string)
	return subject
}

// Subject returns that of the token for which the ticket was issued, "" if there is none.
func (t *Ticket) Subject() string {
	var c claims
	_ = json.Unmarshal(t.claims, &c) // a node has written them, and an API key has none
	return c.Subject
}
