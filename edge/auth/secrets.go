package auth

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pushd/pushd/protocol/input"
)

// parseSecrets parses a file of HS256 secrets.
func parseSecrets(raw []byte) (keys []*authKey, err error) {
	secrets, _, err := input.HS256Secrets(raw)
	if err != nil {
		return nil, err
	}
	if err := checkCount(len(secrets)); err != nil {
		return nil, err
	}
	for _, secret := range secrets {
		material := []byte(secret.Reveal())
		keys = append(keys, NewKey(AlgHS256, "", material, material))
	}
	return keys, nil
}

// parsePrivateSecrets is parseSecrets, but refuses a secret that others know.
func parsePrivateSecrets(raw []byte) ([]*authKey, error) {
	secrets, _, _ := input.HS256Secrets(raw) // parseSecrets reports any error
	if slices.ContainsFunc(secrets, input.Secret.SeemsSample) {
		return nil, errors.New("a secret seems to be a published sample, so anybody could sign tokens; replace it with one from pushctl keygen")
	}
	return parseSecrets(raw)
}

func secretWarnings(raw []byte) []string {
	_, warnings, _ := input.HS256Secrets(raw) // parseSecrets has reported any error
	return warnings
}

// PrependSecret returns the contents of an HS256 key file with a new first secret. It
// fails if the result is invalid or would lose one of the existing secrets.
func PrependSecret(file []byte, secret string) ([]byte, error) {
	text, err := input.ExtendableHS256Text(file)
	if err != nil {
		return nil, err
	}
	// Appending for the check keeps the line numbers in errors correct.
	if _, err := parseSecrets(fmt.Appendf(nil, "%s\n%s\n", text, secret)); err != nil {
		return nil, err
	}
	return append([]byte(secret+"\n"), text...), nil
}
