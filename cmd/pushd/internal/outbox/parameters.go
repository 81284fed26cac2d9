package outbox

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pushd/pushd/protocol/input"
)

// parameters are those of a connection string, by name. pgx sends any that it does not know to the
// server as a setting, so those of other clients must be translated or removed.
type parameters map[string]string

// ownParameters are applied by the relay, because pgx does not know them.
type ownParameters struct {
	searchPath, applicationName string
	addresses                   []string // hostaddr
	minTLS, maxTLS              uint16
}

var (
	// otherClients matches parameters that concern only another client or its pool.
	otherClients = regexp.MustCompile(`^(` +
		`keepalives?(_\w+)?|tcp_user_timeout|gssencmode|gsslib|gssdelegation|sslcompression|sslkeylogfile|load_balance_hosts|replication|` + // libpq
		`pgbouncer|connection_limit|socket_timeout|statement_cache_size|max_(idle_)?connection_lifetime|` + // Prisma
		`serverVersion|server_version|charset|driver|persistent|default_dbname|` + // Doctrine
		`adapter|encoding|reconnect|(checkout_|idle_)?timeout|reaping_frequency|prepared_statements|advisory_locks|statement_limit|min_messages|` + // Rails
		`insert_returning|(max|min)_connections|max_age|template|collation|ctype|` +
		`async_fallback|prepared_statement_cache_size|prepare_threshold|command_timeout|max_overflow|plugin|conn_max_age|` + // SQLAlchemy, Django
		`pool(_\w+)?|supa|uselibpqcompat)$`)
	hostAndPort = regexp.MustCompile(`^([\w.-]+):(\d+)$`)
)

func (p parameters) set(name, value string) {
	if server := hostAndPort.FindStringSubmatch(value); name == "host" && server != nil { // SQLAlchemy repeats host=HOST:PORT
		p["host"], p["port"] = strings.TrimPrefix(p["host"]+","+server[1], ","), strings.TrimPrefix(p["port"]+","+server[2], ",")
		return
	}
	if setting, ok := strings.CutPrefix(name, "variables["); ok { // Rails
		name = strings.TrimSuffix(setting, "]")
	}
	if name == "sslmode" {
		delete(p, "ssl") // the later one applies
	}
	if value != "" || name != "user" {
		p[name] = value
	}
}

func (p parameters) take(name string) string {
	value := p[name]
	delete(p, name)
	return value
}

// translate leaves only the parameters that pgx or the server knows.
func (p parameters) translate() (own ownParameters, err error) {
	if own.minTLS, err = p.takeTLSVersion("ssl_min_protocol_version"); err != nil {
		return own, err
	}
	if own.maxTLS, err = p.takeTLSVersion("ssl_max_protocol_version"); err != nil {
		return own, err
	}
	if err := p.translateEncryption(); err != nil {
		return own, err
	}
	own.applicationName = p.take("fallback_application_name")
	own.searchPath = cmp.Or(p.take("search_path"), p.take("schema_search_path"), p.take("currentSchema"))
	if schema := p.take("schema"); schema != "" { // Prisma's is one case-sensitive name
		own.searchPath = pgx.Identifier{schema}.Sanitize()
	}
	own.addresses = input.List(p.take("hostaddr"))
	for _, address := range own.addresses {
		if _, err := netip.ParseAddr(address); err != nil {
			return own, errors.New("hostaddr must be an IP address")
		}
	}
	maps.DeleteFunc(p, func(name, _ string) bool { return otherClients.MatchString(name) })
	return own, nil
}

func (p parameters) takeTLSVersion(name string) (uint16, error) {
	version, ok := map[string]uint16{"": 0, "tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}[strings.ToLower(p.take(name))]
	if !ok {
		return 0, fmt.Errorf("%s must be TLSv1.2 or TLSv1.3", name)
	}
	return version, nil
}

// translateEncryption rewrites every request for encryption as sslmode, or rejects it by name.
func (p parameters) translateEncryption() error {
	for _, name := range []string{"sslcrl", "sslcrldir", "requirepeer", "sslidentity"} {
		if p.take(name) != "" {
			return fmt.Errorf("%s is not supported, and ignoring it would weaken security; remove it, and use sslmode=verify-full with sslrootcert, sslcert and sslkey", name)
		}
	}
	if p["gssencmode"] == "require" {
		return errors.New("gssencmode=require is not supported; encrypt with sslmode=verify-full instead")
	}
	if p["sslcert"] != "" && p["sslkey"] == "" && p["sslrootcert"] == "" && p["schema"]+p["sslaccept"] != "" {
		p["sslrootcert"] = p.take("sslcert") // Prisma's name for the CA certificate
	}
	if p.take("requiressl") == "1" {
		p["ssl"] = "true"
	}
	ssl := p.take("ssl")
	switch on, err := input.Bool(ssl); {
	case ssl == "" || strings.HasPrefix(p["sslmode"], "verify"):
	case err != nil:
		p["sslmode"] = ssl // asyncpg
	case on:
		p["sslmode"] = "require"
	default:
		p["sslmode"] = cmp.Or(p["sslmode"], "disable")
	}
	if accept := p.take("sslaccept"); accept != "" && accept != "accept_invalid_certs" && p["sslmode"] != "disable" {
		p["sslmode"] = "verify-full"
	}
	return nil
}
