// Package auth verifies JSON Web Tokens, API keys and tickets, and knows which rights
// they give.
//
//	auth keys secrets   keys from files
//	issuer jwks         keys from an issuer
//	claims caps         the claims of a token, and the forms of cap
//	policy              public, default and role permissions
//	rate revocation     publish rate limits; revoked tokens
//	token json times    verifying a token and reading its claims
//	apikeys ticket      API keys for servers; short-lived tickets for URLs
//	rights              what a [Principal] may do with which topics
//	sign                making tokens and API keys
//
// If a key is removed from its file, the connections of its clients end within a
// second. [Auth.Admit] limits how many signatures are verified at the same time.
package auth
