package inbound

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

// claim is what the headers of a request say about it. It is unverified.
type claim struct {
	signatures [][]byte // HMAC-SHA-256 of signed and the body; none with a token
	signed     string
	credential string // as it was sent, if it is valid forever
	id, kind   string
	signedID   bool // the signature covers the id
	fields     bodyFields
}

// bodyFields names the members of a JSON body that complete a claim; "" means none.
type bodyFields struct{ id, kind, subkind string }

// schemes read a request's headers. An error means that no body could make the request valid.
var schemes = map[string]func(s *Source, r *http.Request, now time.Time) (claim, error){
	"github": readGitHub, "stripe": readStripe, "standard": readStandard, "hmac": readHMAC, "token": readToken,
}

func readGitHub(_ *Source, r *http.Request, now time.Time) (claim, error) {
	c, err := readHMAC(&Source{Header: "X-Hub-Signature-256", Prefix: "sha256=", IDHeader: "X-GitHub-Delivery", TypeHeader: "X-GitHub-Event"}, r, now)
	c.fields.subkind = "action"
	return c, err
}

func readStripe(_ *Source, r *http.Request, now time.Time) (claim, error) {
	c, sent := claim{signedID: true, fields: bodyFields{id: "id", kind: "type"}}, ""
	for part := range strings.SplitSeq(r.Header.Get("Stripe-Signature"), ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(part), "="); name {
		case "t":
			sent = value
		case "v1":
			c.add(decodeHex(value))
		}
	}
	c.signed = sent + "."
	return c, cmp.Or(c.require("Stripe-Signature", "t=TIME,v1=HEX"), checkTime(sent, now))
}

func readStandard(_ *Source, r *http.Request, now time.Time) (claim, error) {
	family := "webhook-"
	if r.Header.Get("webhook-signature") == "" && r.Header.Get("svix-signature") != "" {
		family = "svix-"
	}
	id, sent := r.Header.Get(family+"id"), r.Header.Get(family+"timestamp")
	c := claim{signed: id + "." + sent + ".", id: id, signedID: true, fields: bodyFields{kind: "type"}}
	for part := range strings.FieldsSeq(r.Header.Get(family + "signature")) {
		if value, ok := strings.CutPrefix(part, "v1,"); ok {
			c.add(decodeBase64(value))
		}
	}
	err := c.require(family+"signature", "v1,BASE64")
	if err == nil && id == "" {
		err = protocol.BadSignature.Errorf("the header %sid is missing", family)
	}
	return c, cmp.Or(err, checkTime(sent, now))
}

func readHMAC(s *Source, r *http.Request, _ time.Time) (claim, error) {
	c := claim{credential: s.credential(r), id: r.Header.Get(s.IDHeader), kind: r.Header.Get(s.TypeHeader)}
	if s.Encoding == "base64" {
		c.add(decodeBase64(c.credential))
	} else {
		c.add(decodeHex(c.credential))
	}
	return c, c.require(s.Header, s.Prefix+strings.ToUpper(cmp.Or(s.Encoding, "hex")))
}

func readToken(s *Source, r *http.Request, _ time.Time) (claim, error) {
	_, password, _ := r.BasicAuth()
	for _, given := range []string{s.credential(r), password} {
		for _, secret := range s.Secrets {
			// Digests have one length, so the comparison does not reveal the secret's.
			if got, want := sha256.Sum256([]byte(given)), sha256.Sum256(s.key(secret)); hmac.Equal(got[:], want[:]) {
				return claim{credential: given, id: r.Header.Get(s.IDHeader), kind: r.Header.Get(s.TypeHeader)}, nil
			}
		}
	}
	if s.Header == "" {
		return claim{}, protocol.BadSignature.Errorf("the Basic password is missing, or is not a secret of this source")
	}
	return claim{}, protocol.BadSignature.Errorf("neither the header %s nor the Basic password has a secret of this source", s.Header)
}

// credential returns what follows the prefix in the source's header, or "".
func (s *Source) credential(r *http.Request) string {
	if value, ok := strings.CutPrefix(r.Header.Get(s.Header), s.Prefix); ok {
		return strings.TrimSpace(value)
	}
	return ""
}

func decodeHex(text string) []byte {
	b, err := hex.DecodeString(text)
	if err != nil {
		return nil
	}
	return b
}

func checkTime(sent string, now time.Time) error {
	seconds, err := strconv.ParseUint(sent, 10, 40)
	if err != nil {
		return protocol.BadSignature.Errorf("the signed timestamp is missing, or is not in Unix seconds")
	}
	if off := now.Truncate(time.Second).Sub(time.Unix(int64(seconds), 0)).Abs(); off > clockTolerance {
		return protocol.BadSignature.Errorf("the signed timestamp differs from this node's clock by %v; at most %v is allowed", off, clockTolerance)
	}
	return nil
}

func (c *claim) add(signature []byte) {
	if len(signature) == sha256.Size {
		c.signatures = append(c.signatures, signature)
	}
}

func (c *claim) require(header, form string) error {
	if c.signatures == nil {
		return protocol.BadSignature.Errorf("the header %s is missing, or does not have the form %s", header, form)
	}
	return nil
}

// verify hashes the body once per secret, however many signatures there are.
func (c *claim) verify(s *Source, body []byte) error {
	if s.Scheme == "token" {
		return nil
	}
	for _, secret := range s.Secrets {
		mac := hmac.New(sha256.New, s.key(secret))
		mac.Write([]byte(c.signed))
		mac.Write(body)
		want := mac.Sum(nil)
		if slices.ContainsFunc(c.signatures, func(got []byte) bool { return hmac.Equal(got, want) }) {
			return nil
		}
	}
	if s.Scheme == "hmac" {
		return protocol.BadSignature.Errorf("the signature is not the HMAC-SHA-256 of the body with a secret of this source; check that the provider signs the body alone, then the secret, and that no proxy changes the body")
	}
	return protocol.BadSignature.Errorf("the signature matches no secret of this source; check the secret, and that no proxy changes the body")
}
