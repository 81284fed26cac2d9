package outbox

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pushd/pushd/protocol/input"
)

var (
	errDatabase = errors.New("expected postgres://USER:PASSWORD@HOST:5432/DATABASE?sslmode=verify-full with special characters percent-encoded (@ is %40), " +
		"or 'host=… user=… dbname=…' with spaces between the settings and no empty value; the value is not shown because it may contain a password")

	// envLine matches a URL as .env files and YAML have it.
	envLine = regexp.MustCompile(`^(?:(?:export +)?[\w.]+ *(?:=|: ) *)?(?:"([\w+-]+://.*)"|'([\w+-]+://.*)'|([\w+-]+://.*?))(?:\s+#.*)?$`)
	// urlParts are the user information, the hosts and database, and the query. As in libpq, a password may contain ? and #.
	urlParts    = regexp.MustCompile(`^(?i:postgres(?:ql)?(?:\+\w+)?|postgis|(?:pdo[-_])?pgsql|ecto)://([^@/]*@)?([^?@]*)(?:\?(.*))?$`)
	queryStart  = regexp.MustCompile(`^([^/?]*://[^/?@]*)(\?(?:user|password|host|dbname|ssl\w*|application_name)=)`)
	noHost      = regexp.MustCompile(`^postgres://([^@/]*@)?(:\d*)?(/|$)`)
	keywordPair = regexp.MustCompile(`^\s*([^=\s]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s\\']|\\.)(?:[^\s\\]|\\.)*)|$)`)
	escaped     = regexp.MustCompile(`\\(.)`)

	parameterName = regexp.MustCompile(`^[\w.]+(\[\w+\])?$`)
	passwordName  = regexp.MustCompile(`(?i)(password|passwd|pass|pwd)$`)
	hostName      = regexp.MustCompile(`^([\pL\w.-]+|/[^=;]*)$`)
	// swallowed matches a value that has absorbed the next setting, after a wrong separator or an empty value.
	swallowed = regexp.MustCompile(`(?i)(?:password|passwd|pass|pwd)\s*[=:]|(?:^|[^\w.-])(?:host|port|user|username|dbname|database|sslmode)\s*=`)
	// namedInError are the parameters whose values pgx validates.
	namedInError = regexp.MustCompile(`ssl(?:mode|certmode|cert|key|password)|connect_timeout|target_session_attrs|m(?:in|ax)_protocol_version|channel_binding|require_auth|service`)
)

// Database is a parsed connection string.
type Database struct {
	config     *pgx.ConnConfig
	searchPath string // set per transaction, because poolers reject it at login; "" is the role's
}

// Format hides the password, which pgx keeps in a plain field.
func (d Database) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, d.config.Host) }

// ParseDatabase parses a libpq URL or keyword string, or a framework's variant of the URL. It reads the
// environment and the files that libpq would, and connects to nothing. Its errors never contain the password.
func ParseDatabase(secret input.Secret) (*Database, error) {
	base, params, err := splitDatabase(secret.Reveal())
	if err != nil {
		return nil, err
	}
	for name, value := range params {
		isPassword := name == "password" || name == "sslpassword" // another spelling would be sent to the server as a setting
		if !parameterName.MatchString(name) || !isPassword && (passwordName.MatchString(name) || swallowed.MatchString(value)) {
			return nil, errDatabase
		}
	}
	own, err := params.translate()
	if err != nil {
		return nil, err
	}
	if own.addresses != nil && params["host"] == "" && noHost.MatchString(base) {
		params["host"] = strings.Join(own.addresses, ",")
	}
	config, err := pgx.ParseConfig(base + "?" + params.encode())
	if err != nil {
		return nil, describeParseError(err)
	}
	if swallowed.MatchString(config.User) || swallowed.MatchString(config.Database) {
		return nil, errDatabase
	}
	if err := own.applyToHosts(config); err != nil {
		return nil, err
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout)
	config.RuntimeParams["application_name"] = cmp.Or(config.RuntimeParams["application_name"], own.applicationName, "pushd-relay")
	config.RuntimeParams["client_encoding"] = "UTF8"
	return &Database{config, own.searchPath}, nil
}

// describeParseError keeps only a parameter's name: pgx quotes the text, and cannot redact a malformed one.
func describeParseError(err error) error {
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return file
	}
	cause := err.Error()
	switch name := namedInError.FindString(cause[strings.LastIndex(cause, "`")+1:]); name {
	case "":
		return errDatabase
	case "sslmode":
		return errors.New("sslmode must be disable, allow, prefer, require (encrypt without verifying the certificate), verify-ca or verify-full")
	default:
		return fmt.Errorf("the parameter %s is invalid or incomplete", name)
	}
}

// splitDatabase returns a URL without a query, and the parameters.
func splitDatabase(text string) (base string, params parameters, err error) {
	quoted := envLine.FindStringSubmatch(text)
	if quoted == nil {
		params, err = splitKeywords(text)
		return "postgres:///", params, err
	}
	parts := urlParts.FindStringSubmatch(queryStart.ReplaceAllString(quoted[1]+quoted[2]+quoted[3], "$1/$2"))
	if parts == nil {
		return "", nil, errDatabase
	}
	params = parameters{}
	for pair := range strings.FieldsFuncSeq(parts[3], func(r rune) bool { return r == '&' }) {
		name, raw, ok := strings.Cut(pair, "=")
		if name == "options" {
			raw = strings.NewReplacer("=", "%3D", "-c+", "-c%20", "+-", "%20-").Replace(raw) // as SQLAlchemy writes it
		}
		value, err := url.PathUnescape(raw)
		// An @ elsewhere probably ends a password with a slash, whose start would pass for the database.
		strayAt := strings.Contains(raw, "@") && strings.Contains(raw[strings.Index(raw, "@"):], "/") && !strings.HasSuffix(name, "password") && raw[0] != '/'
		if !ok || err != nil || strayAt || strings.Contains(raw, "=") {
			return "", nil, errDatabase
		}
		params.set(name, value)
	}
	return "postgres://" + parts[1] + parts[2], params, nil
}

func splitKeywords(text string) (parameters, error) {
	params, lowerCase := parameters{}, false
	for text != "" {
		pair := keywordPair.FindStringSubmatch(text)
		if pair == nil || pair[1] == "password" && swallowed.MatchString(pair[3]) {
			return nil, errDatabase
		}
		params.set(pair[1], escaped.ReplaceAllString(pair[2]+pair[3], "$1"))
		text, lowerCase = text[len(pair[0]):], lowerCase || pair[1] == strings.ToLower(pair[1])
	}
	if !lowerCase { // such as PGHOST=db, which would connect to the default host
		return nil, errDatabase
	}
	return params, nil
}

func (p parameters) encode() string {
	query := url.Values{}
	for name, value := range p {
		query.Set(name, value)
	}
	return strings.ReplaceAll(query.Encode(), "+", "%20")
}

// applyToHosts validates the host names, which errors contain, and sets their addresses and TLS versions.
func (own ownParameters) applyToHosts(config *pgx.ConnConfig) error {
	hosts, secured := []string{config.Host}, []*tls.Config{config.TLSConfig}
	for _, fallback := range config.Fallbacks {
		hosts, secured = append(hosts, fallback.Host), append(secured, fallback.TLSConfig)
	}
	for i, host := range hosts {
		if _, notIP := netip.ParseAddr(host); notIP != nil && !hostName.MatchString(host) {
			return errDatabase
		}
		if secured[i] != nil {
			secured[i].MinVersion, secured[i].MaxVersion = own.minTLS, own.maxTLS
		}
	}
	if own.addresses == nil {
		return nil
	}
	if hosts = slices.Compact(hosts); len(hosts) != len(own.addresses) {
		return errors.New("hostaddr needs one IP address for each host")
	}
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) {
		return []string{own.addresses[slices.Index(hosts, host)]}, nil
	}
	return nil
}
