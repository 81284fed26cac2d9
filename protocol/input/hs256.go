package input

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

const generateSecret = "generate one with: openssl rand -hex 32"

var (
	base64Line = regexp.MustCompile(`^[A-Za-z0-9+/]{64}([A-Za-z0-9+/]{12})?$`) // as wrapped by openssl and base64
	sshKey     = regexp.MustCompile(`(ssh-(rsa|dss|ed25519)|ecdsa-sha2-\S+) AAAA|---- BEGIN SSH2`)
)

// hs256File is a parsed file of HS256 secrets.
type hs256File struct {
	secrets  []Secret
	warnings []string
}

// HS256Secrets parses a text file with one secret per line, or a binary file that is a single
// secret. It returns at least one secret or an error. The warnings are about lines that may not
// mean what their author intended.
func HS256Secrets(raw []byte) (secrets []Secret, warnings []string, err error) {
	var f hs256File
	text, binary, err := secretText(raw)
	if err == nil {
		err = rejectPublic(text)
	}
	switch {
	case err != nil:
	case binary:
		err = f.add("the file", newSecret(string(raw)))
		if mostlyASCII(raw) {
			f.warn("the file is not UTF-8, so all of it is one binary secret, including line breaks")
		}
	default:
		err = f.addLines(text)
	}
	if err != nil {
		return nil, nil, err
	}
	return f.secrets, f.warnings, nil
}

// ExtendableHS256Text returns the text of an HS256 key file, unless another line would change its secrets.
func ExtendableHS256Text(raw []byte) ([]byte, error) {
	text, binary, err := secretText(raw)
	switch {
	case binary:
		return nil, errors.New("the file is one binary secret and cannot hold a second; use a new file")
	case isHashSecret(text) && len(bytes.TrimSpace(text)) >= minHS256Bytes:
		return nil, errors.New("the only secret starts with # and would become a comment; use a new file, or put a space after the # if it is a comment")
	}
	return text, err
}

func (f *hs256File) addLines(text []byte) error {
	previous, previousNumber, prose := "", 0, ""
	for number, line := range SecretLines(text) {
		place := fmt.Sprintf("line %d", number)
		secret, err := ParseStoredSecret(line)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", place, err)
		case secret.Warning() != "":
			f.warn("%s %s", place, secret.Warning())
		case number == previousNumber+1 && base64Line.MatchString(previous) && strings.Trim(previous, "0123456789abcdefABCDEF") != "":
			f.warn("%s seems to continue the line above, but each line is one secret; join wrapped base64 into one line", place)
		case strings.ContainsAny(line, " \t"):
			prose = place
		}
		if err := f.add(place, secret); err != nil {
			return err
		}
		previous, previousNumber = line, number
	}
	if len(f.secrets) == 0 {
		return errors.New("it has no key (lines that start with # are comments); " + generateSecret)
	}
	if prose != "" && len(f.secrets) > 1 {
		f.warn("%s contains spaces and is used as a secret; if it is a comment, start it with #", prose)
	}
	for i, line := range strings.Split(string(text), "\n") {
		if line = Trim(line); hashSecret.MatchString(line) && !strings.ContainsAny(line, " \t") && len(line) >= minHS256Bytes && line != previous {
			f.warn("line %d starts with # and is a comment; a secret can start with # only if it is the file's only line", i+1)
		}
	}
	return nil
}

func (f *hs256File) add(place string, secret Secret) error {
	if kind, public := secret.Kind(); public {
		return fmt.Errorf("%s: it is %s, not an HS256 secret; %s", place, kind, generateSecret)
	}
	size := len(secret.Reveal())
	if size < minHS256Bytes {
		return fmt.Errorf("%s: a secret has %d bytes, but needs at least %d, and 32 are recommended (each line is one secret); %s", place, size, minHS256Bytes, generateSecret)
	}
	if size < sha256.Size {
		f.warn("%s: an HS256 secret is shorter than 32 bytes, the minimum of RFC 7518 (each line is one secret); %s", place, generateSecret)
	}
	f.secrets = append(f.secrets, secret)
	return nil
}

func (f *hs256File) warn(format string, args ...any) {
	if len(f.warnings) < maxWarnings {
		f.warnings = append(f.warnings, fmt.Sprintf(format, args...))
	}
}

// secretText decodes a text file, and returns a binary one unchanged. Random bytes can
// start with a byte order mark or a #, so neither alone makes a file text.
func secretText(raw []byte) (text []byte, binary bool, err error) {
	text, err = Text(raw)
	zeros := bytes.Count(raw, []byte{0})
	wide := zeros*5 > len(raw) || bytes.Contains(raw, []byte("\r\x00\n")) // UTF-16 or UTF-32
	switch {
	case err != nil && wide:
		return nil, false, err
	case wide && isPaddedText(text): // as a binary secret, it would differ from what its author sees
		return nil, false, errors.New("the file is UTF-32, or UTF-16 without a byte order mark; save it as UTF-8")
	case err != nil || bytes.IndexByte(text, 0) >= 0:
	case utf8.Valid(raw), wide, hasLegacyComments(text):
		return text, false, nil
	}
	return raw, true, nil
}

// isPaddedText reports whether bytes are text with zero bytes among them.
func isPaddedText(raw []byte) bool {
	unpadded := bytes.ReplaceAll(raw, []byte{0}, nil)
	return len(unpadded) < len(raw) && mostlyASCII(bytes.ReplaceAll(unpadded, []byte("\t"), nil))
}

// hasLegacyComments reports whether text is ASCII except for comments, which may be in
// an encoding such as Windows-1252.
func hasLegacyComments(text []byte) bool {
	secret := false
	for _, line := range Lines(text) {
		if strings.ContainsFunc(line, func(r rune) bool { return r < ' ' || r > '~' }) {
			return false
		}
		secret = secret || len(line) >= minHS256Bytes
	}
	return secret || mostlyASCII(text)
}

func mostlyASCII(text []byte) bool {
	other := 0
	for _, b := range text {
		if b > '~' || b < ' ' && b != '\n' && b != '\r' {
			other++
		}
	}
	return other*10 < len(text)
}

// rejectPublic rejects files of other kinds of keys. Their contents are public or easy to
// guess, so anybody could sign tokens with them.
func rejectPublic(text []byte) error {
	var lines []string
	for _, line := range Lines(text) {
		lines = append(lines, line)
	}
	content, der := strings.Join(lines, "\n"), isPublicDER(text)
	for _, encoded := range append(lines, content) {
		decoded, err := base64.StdEncoding.DecodeString(encoded)
		der = der || err == nil && (isPublicDER(decoded) || bytes.HasPrefix(decoded, []byte("-----BEGIN PUBLIC")))
	}
	switch {
	case strings.Contains(content, "-----BEGIN"), strings.Contains(content, "-----END"):
		return errors.New("it is a PEM file, not an HS256 secret; pass public keys and certificates with --auth-public-key-file")
	case der, sshKey.MatchString(content):
		return errors.New("it is a public key, not an HS256 secret; convert it to PEM and pass it with --auth-public-key-file")
	case strings.Contains(content, `"kty"`) && !strings.Contains(content, `"oct"`), strings.HasPrefix(content, "https://"):
		return errors.New("it is a JSON Web Key or a URL, not an HS256 secret; use --auth-jwks-url or --auth-public-key-file for public keys")
	case strings.Contains(content, `"sha256:`):
		return errors.New("it contains API keys, not HS256 secrets; pass it with --auth-keys-file")
	}
	return nil
}

func isPublicDER(der []byte) bool {
	_, notPKIX := x509.ParsePKIXPublicKey(der)
	_, notPKCS1 := x509.ParsePKCS1PublicKey(der)
	_, notCertificate := x509.ParseCertificate(der)
	return notPKIX == nil || notPKCS1 == nil || notCertificate == nil
}
