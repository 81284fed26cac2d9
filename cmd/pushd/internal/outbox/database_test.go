package outbox

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pushd/pushd/protocol/input"
)

// These tests only parse: nothing connects.
func parse(text string) (*Database, error) {
	secret, err := input.ParseSecretURL(text)
	if err != nil {
		return nil, err
	}
	return ParseDatabase(secret)
}

func TestAMalformedDatabaseIsRejectedWithoutItsPassword(t *testing.T) {
	for _, text := range []string{
		"postgres://u:hunter2@h:port/d", "postgres://u:1/hunter2@h/d", "postgres://u:a@hunter2@h/d", "postgres://u:1/a?hunter2=b@h/d",
		"postgres://u:hunter2%zz@h/d", "mysql://u:hunter2@h/d", "jdbc:postgresql://h/d?password=hunter2", "postgres:/u:hunter2@h/d",
		"password=a hunter2 host=h", "password='hunter2", "postgres://h/d?password=hunter2&sslmode=maybe", "u:hunter2@h/d",
		"host=h user= password=hunter2 dbname=d", "host= password=hunter2", "host=h password= dbname=d", "dbname=d;user=u;password=hunter2", "host=h,password=hunter2",
		"host=u:hunter2@h", "Host=h;Username=u;Password=hunter2", "PGPASSWORD=hunter2", "host=h user=u.password=hunter2", "host=h db_password=hunter2", "host=h application_name=a&password=hunter2", "host=h sslrootcert= password=hunter2",
		"postgres://h/d;user=u;password=hunter2", "postgres://h/d&password=hunter2", "postgres://h/d password=hunter2", "postgres://h/d?user=u;password=hunter2",
		"postgres://h/d?user=u?password:hunter2", "postgres://u;hunter2;h/d", "postgres://u:hunter2/d", "postgres://h/d?options=-c%20a=b;pwd=hunter2",
	} {
		if _, err := parse(text); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want an error without the password", text, err)
		}
	}
	for text, want := range map[string]string{
		"postgresql://u:a%40%2Fb@h:1,g:2/d": "a@/b", "host=h password='a@/b'": "a@/b", `host=h password = 'a \' b'`: "a ' b",
		"postgres://u:1#a?b@h/d": "1#a?b", "postgres://h?password=a@b+c": "a@b+c",
	} {
		if d, err := parse(text); err != nil || d.config.Password != want || d.config.Host != "h" || strings.Contains(fmt.Sprintf("%#v", d), want) {
			t.Errorf("%s: got %v, want the unprintable password %s", text, err, want)
		}
	}
}

func TestTheURLsOfFrameworksAndOfPsqlAreAccepted(t *testing.T) {
	const plain = "u h:5432 d tls=optional path= map[application_name:pushd-relay client_encoding:UTF8]"
	for text, change := range map[string][2]string{
		"postgres://u@h/d?pgbouncer=true&connection_limit=1&pool_timeout=0":    {},
		"postgres://u@h/d?pool=5&encoding=unicode&prepared_statements=false":   {},
		"pdo-pgsql://u@h/d?serverVersion=16&charset=utf8":                      {},
		"postgresql+psycopg2://u@h/d?keepalives=1&keepalives_idle=30&":         {},
		"host=h user=u dbname=d gssencmode=disable sslcompression=0 sslcrl=''": {},
		`export DATABASE_URL="postgres://u@h/d"`:                               {},
		"DATABASE_URL=postgres://u@h/d  # checked":                             {},
		"postgres://u@h/d?schema=App":                                          {"path=", `path="App"`},
		"postgres://u@h/d?schema_search_path=a,b":                              {"path=", "path=a,b"},
		"postgres://h/d?user=sa@proj.iam":                                      {"u h", "sa@proj.iam h"},
		"postgres://u@h/d?fallback_application_name=x":                         {"pushd-relay", "x"},
		"postgres://u@h/d?options=-c+search_path=a&variables[lock_timeout]=5":  {"UTF8", "UTF8 lock_timeout:5 options:-c search_path=a"},
		"postgresql+asyncpg://u@/d?host=h:1&host=g:2":                          {"5432", "1"},
		"postgres://u@/d?hostaddr=127.0.0.1":                                   {"h:", "127.0.0.1:"},
		"postgres://u@h/d?ssl=false":                                           {"optional", "off"},
		"postgres://u@h/d?ssl=1":                                               {"optional", "required"},
		"postgres://u@h/d?ssl=require&ssl_min_protocol_version=TLSv1.3":        {"optional", "required"},
		"postgres://u@h/d?requiressl=1":                                        {"optional", "required"},
		"postgres://u@h/d?sslaccept=strict":                                    {"optional", "verified"},
		"postgres://u@h/d?sslmode=verify-full&ssl=false&hostaddr=127.0.0.1":    {"optional", "verified"},
	} {
		d, err := parse(text)
		if err != nil {
			t.Errorf("%s: got %v", text, err)
			continue
		}
		c, encryption := d.config, "required"
		switch {
		case c.TLSConfig == nil:
			encryption = "off"
		case !c.TLSConfig.InsecureSkipVerify:
			encryption = "verified"
		case len(c.Fallbacks) > 0:
			encryption = "optional"
		}
		got := fmt.Sprintf("%s %s:%d %s tls=%s path=%s %v", c.User, c.Host, c.Port, c.Database, encryption, d.searchPath, c.RuntimeParams)
		if want := strings.Replace(plain, change[0], change[1], 1); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestAParameterThatCannotApplyIsNamed(t *testing.T) {
	for parameter := range strings.FieldsSeq("sslmode=no-verify sslcrl=f requirepeer=u gssencmode=require sslidentity=f connect_timeout=x hostaddr=h ssl_min_protocol_version=2 target_session_attrs=x") {
		name, _, _ := strings.Cut(parameter, "=")
		if _, err := parse("postgres://u:hunter2@h/d?" + parameter); err == nil || errors.Is(err, errDatabase) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v, want its name", parameter, err)
		}
	}
}

func TestAnOutageIsNotAWrongSetting(t *testing.T) {
	for err, want := range map[error]bool{
		&pgconn.PgError{Code: "08P01", Message: "no more connections allowed (max_client_conn)"}: false,
		&pgconn.PgError{Code: "08P01", Message: "pgbouncer cannot connect to server"}:            false,
		&pgconn.PgError{Code: "08P01", Message: "unsupported startup parameter: options"}:        true,
		&pgconn.PgError{Code: "57P03"}: false, &pgconn.PgError{Code: "53300"}: false, &pgconn.PgError{Code: "55P02"}: true,
		io.ErrUnexpectedEOF: false, pgconn.ErrReadOnlyConnection: false,
	} {
		if got := isRefusal(err); got != want {
			t.Errorf("%v: got %v, want %v", err, got, want)
		}
	}
}

func FuzzDatabase(f *testing.F) {
	f.Add("postgres://u@h/d?user=", "")
	f.Add("host=h dbname='d' ", " user=u")
	f.Fuzz(func(t *testing.T, before, after string) {
		if strings.Contains(before+after, "hunter2") {
			return
		}
		d, err := parse(before + "password=hunter2" + after)
		if err == nil {
			err = fmt.Errorf("%s %s %s %v", d.config.User, d.config.Host, d.config.Database, d.config.RuntimeParams)
		}
		if strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q, %q: got %v", before, after, err)
		}
	})
}
