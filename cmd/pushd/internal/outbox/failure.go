package outbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

var (
	// outageCode matches SQLSTATEs of connections, standbys, deadlocks, resources, locks, shutdowns and I/O.
	outageCode  = regexp.MustCompile(`^(08|25|40|53|55(000|006|P03)|57|58)`)
	settingCode = regexp.MustCompile(`^(0A|28|3D|3F|42|55)`)

	// PgBouncer reports everything as 08P01, a full pool included, so only the message tells.
	poolerLogin   = regexp.MustCompile(`(?i)auth(entication)? failed|no such user|wrong password|login rejected`)
	poolerSetting = regexp.MustCompile(`(?i)no such database|does not exist|unsupported startup|not allowed|SSL required|permission denied|pg_hba|config error`)

	plainName = regexp.MustCompile(`^\w*$`)
)

// settingsError is a failure that a retry with the same settings cannot fix.
type settingsError struct{ error }

func (e settingsError) Unwrap() error { return e.error }

// asSettingsError returns an error with advice if err is about the login, the database, the table or the privileges.
func asSettingsError(err error) error {
	if _, ok := errors.AsType[settingsError](err); ok {
		return err
	}
	switch e, ok := errors.AsType[*pgconn.PgError](err); {
	case !ok || !isSetting(e):
		return nil
	case e.Code == "42P01", e.Code == "42703":
		return fmt.Errorf("%w\n'pushctl relay postgres --print-schema' prints the table's definition", err)
	case e.Code == "42501":
		return fmt.Errorf("%w\nthe relay needs SELECT, UPDATE and DELETE on all rows of the table, and USAGE on its schema", err)
	}
	return err
}

func isSetting(e *pgconn.PgError) bool {
	if e.Code == "08P01" {
		return poolerLogin.MatchString(e.Message) || poolerSetting.MatchString(e.Message)
	}
	return settingCode.MatchString(e.Code) && !outageCode.MatchString(e.Code)
}

// isRejectedLogin reports whether the server did not accept the user or the password.
func isRejectedLogin(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (strings.HasPrefix(e.Code, "28") || e.Code == "08P01" && poolerLogin.MatchString(e.Message))
}

// isContentError reports whether a statement failed because of the rows that it touched.
func isContentError(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && !outageCode.MatchString(e.Code) && !settingCode.MatchString(e.Code)
}

// connectError is a failed connection, with a text that is safe to log.
type connectError struct {
	text   string
	causes []error
}

func (e *connectError) Error() string   { return e.text }
func (e *connectError) Unwrap() []error { return e.causes }

// explain rewrites the error of pgx, which has one cause per address and TLS mode.
func (d *Database) explain(err error) error {
	attempts := []error{err}
	if all, ok := errors.Unwrap(err).(interface{ Unwrap() []error }); ok {
		attempts = all.Unwrap()
	} else if cause := errors.Unwrap(err); cause != nil {
		attempts = []error{cause}
	}
	if len(attempts) > 1 && (d.config.TLSConfig == nil || slices.ContainsFunc(d.config.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil })) {
		attempts = slices.DeleteFunc(slices.Clone(attempts), func(e error) bool { return strings.Contains(e.Error(), "server refused TLS") }) // TLS is optional
	}
	var texts []string
	for _, attempt := range attempts {
		texts = append(texts, attempt.Error())
	}
	failure := &connectError{"connect to PostgreSQL: " + strings.Join(slices.Compact(texts), "; "), attempts}
	for _, name := range []string{d.config.User, d.config.Database} {
		if d.config.Password == "" && !plainName.MatchString(name) { // the password may be in it, after a wrong separator
			failure.text = strings.ReplaceAll(failure.text, name[:min(len(name), maxNameBytes)], "xxxxx")
		}
	}
	if slices.ContainsFunc(attempts, isRefusal) {
		return settingsError{failure}
	}
	return failure
}

// isRefusal reports whether a connection attempt reached a server and failed for a reason other than an outage.
func isRefusal(err error) bool {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return isSetting(e) || strings.HasPrefix(e.Code, "22") // an invalid value for a parameter
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Op == "remote error" // a TLS alert
	}
	_, network := errors.AsType[net.Error](err)
	return !network && !slices.ContainsFunc([]error{
		io.EOF, io.ErrUnexpectedEOF, context.Canceled, pgconn.ErrConnClosed,
		pgconn.ErrReadOnlyConnection, pgconn.ErrReadWriteConnection, pgconn.ErrPrimaryConnection, pgconn.ErrStandbyConnection,
	}, func(outage error) bool { return errors.Is(err, outage) })
}
