package outbox

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pushd/pushd/protocol"
)

// Table is the validated name of an outbox table, as it appears in SQL.
type Table string

var tableName = regexp.MustCompile(`^(([A-Za-z_]\w{0,62}|"[\w -]{1,63}")\.){1,2}$`)

// ParseTable accepts NAME or SCHEMA.NAME. As in SQL, only quoted names are case-sensitive.
func ParseTable(name string) (Table, error) {
	if !tableName.MatchString(name + ".") {
		return "", fmt.Errorf("%s: expected NAME or SCHEMA.NAME, each up to 63 letters, digits and underscores, optionally in double quotes", protocol.Quote(name))
	}
	return Table(name), nil
}

// Schema returns the statement that creates the table. data is json because jsonb reorders keys. The event id is not
// seq, which repeats after a database restore.
func (t Table) Schema() string {
	return `CREATE TABLE ` + string(t) + ` (
  seq     bigint GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY,
  id      uuid NOT NULL DEFAULT gen_random_uuid(),
  topic   text NOT NULL,
  type    text,
  headers jsonb,
  data    json NOT NULL,
  created timestamptz NOT NULL DEFAULT now(),
  error   text
);
`
}

// session is a connection to the database of an outbox table. It must be closed after any error.
type session struct {
	conn        *pgx.Conn
	table       Table
	setPath     string // a statement that sets the search path for one transaction, or ""
	reasonBytes int    // that the error column can hold
}

func newSession(conn *pgx.Conn, table Table, searchPath string) *session {
	s := &session{conn: conn, table: table, reasonBytes: maxReasonBytes}
	if searchPath != "" {
		s.setPath = fmt.Sprintf(`SELECT set_config('search_path', E'%s', true);`, strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(searchPath))
	}
	return s
}

// checkSQL tests the columns and privileges. Without DELETE, the relay would publish the same rows forever.
const checkSQL = `%[2]s SELECT seq, xmin, id, topic, type, headers, data, created, error FROM %[1]s WHERE false;
UPDATE %[1]s SET error = NULL WHERE false; DELETE FROM %[1]s WHERE false;
SELECT typcategory, greatest(atttypmod, typtypmod) - 4 FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid
WHERE attrelid = '%[1]s'::regclass AND attname IN ('error', 'seq') ORDER BY attname`

// checkTable runs checkSQL, and learns the length of the error column.
func (s *session) checkTable(ctx context.Context) error {
	results, err := s.conn.PgConn().Exec(ctx, fmt.Sprintf(checkSQL, s.table, s.setPath)).ReadAll()
	if err != nil {
		return err
	}
	switch columns := results[len(results)-1].Rows; {
	case len(columns) != 2 || string(columns[0][0]) != "S":
		return settingsError{errors.New("the column error must be text or varchar")}
	case string(columns[1][0]) != "N":
		return settingsError{errors.New("the column seq must be an integer")}
	default:
		if length, _ := strconv.Atoi(string(columns[0][1])); length > 0 {
			s.reasonBytes = min(length, maxReasonBytes)
		}
		return nil
	}
}

// beginSQL starts a round. READ WRITE fails on a standby. The timeouts release the lock of a relay that is frozen
// between statements or during a result. The statistics of a queue are always stale, so the plan is pinned to the
// index. row_security = off fails where a policy would hide rows. SQL_ASCII text is read unchecked, so that invalid
// UTF-8 rejects one row instead of the query. The lock's first key is "push" in ASCII.
const beginSQL = `BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE; %[4]s
SET LOCAL idle_in_transaction_session_timeout = %[2]d; SET LOCAL tcp_user_timeout = %[2]d; SET LOCAL statement_timeout = %[2]d;
SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off; SET LOCAL row_security = off;
SELECT set_config('client_encoding', 'SQL_ASCII', true) WHERE current_setting('server_encoding') = 'SQL_ASCII';
SELECT pg_try_advisory_xact_lock(1886745448, '%[1]s'::regclass::oid::int), extract(epoch FROM now()) - extract(epoch FROM created)
FROM (SELECT created FROM %[1]s WHERE %[3]s ORDER BY seq LIMIT 1) oldest`

// begin opens a transaction and, if the scan has rows, tries the lock. oldest is the first row's creation time by the
// local clock, or zero. The rows must be read by a later statement, whose snapshot has the last holder's deletions.
func (s *session) begin(ctx context.Context, of *scan, timeout time.Duration) (locked bool, oldest time.Time, err error) {
	results, err := s.conn.PgConn().Exec(ctx, fmt.Sprintf(beginSQL, s.table, timeout.Milliseconds(), of.reads(), s.setPath)).ReadAll()
	if err != nil || len(results[len(results)-1].Rows) == 0 {
		return false, oldest, err
	}
	first := results[len(results)-1].Rows[0]
	age, _ := time.ParseDuration(string(first[1]) + "s") // an infinite timestamp counts as new
	return string(first[0]) == "t", time.Now().Add(-max(age, 0)), nil
}

const readSQL = `SELECT seq, size, version, id, CASE WHEN fits THEN topic END, CASE WHEN fits THEN type END,
  CASE WHEN fits THEN headers END, CASE WHEN fits THEN data END
FROM (SELECT *, size <= %[2]d AS fits, sum(least(size, %[2]d)) OVER (ORDER BY seq ROWS UNBOUNDED PRECEDING) - least(size, %[2]d) AS earlier
  FROM (SELECT seq, xmin::text AS version, id, topic, type, headers, data,
      coalesce(octet_length(data::text), 0)::bigint + octet_length(concat(topic, type, headers)) AS size
    FROM %[1]s WHERE %[5]s ORDER BY seq LIMIT %[3]d) pending) measured
WHERE earlier < %[4]d ORDER BY seq`

// read returns the next rows of a scan. more reports whether a limit was reached.
func (s *session) read(ctx context.Context, of *scan) (list []row, more bool, err error) {
	return s.readWhere(ctx, of.reads(), of.limit())
}

// readEach is read after a content error. It reads row by row, and rejects those that PostgreSQL cannot return.
func (s *session) readEach(ctx context.Context, of *scan) (list []row, more bool, err error) {
	found, _ := s.conn.Query(ctx, fmt.Sprintf(`SELECT seq, xmin::text FROM %s WHERE %s ORDER BY seq LIMIT %d`, s.table, of.reads(), maxCheckedRows))
	versions, err := pgx.CollectRows(found, scanVersion) // includes the error of Query
	if err == nil {
		_, err = s.conn.Exec(ctx, "SAVEPOINT unread")
	}
	for size := 0; err == nil && len(versions) > 0 && size < maxRoundBytes; versions = versions[1:] {
		var one []row
		if one, _, err = s.readWhere(ctx, fmt.Sprintf("%s AND seq = %d", isPending, versions[0].seq), 1); isContentError(err) {
			one = []row{{version: versions[0], rejected: protocol.BadRequest.Errorf("PostgreSQL cannot read the row: %v", err)}}
			_, err = s.conn.Exec(ctx, "ROLLBACK TO unread")
		}
		for _, r := range one {
			list, size = append(list, r), size+len(r.event.Data)
		}
	}
	return list, true, err
}

func (s *session) readWhere(ctx context.Context, condition string, limit int) (list []row, more bool, err error) {
	rows, err := s.conn.Query(ctx, fmt.Sprintf(readSQL, s.table, maxRowBytes, limit, maxRoundBytes, condition))
	if err != nil {
		return nil, false, err
	}
	defer rows.Close()
	list = make([]row, 0, limit)
	var v version
	var size, total int64
	for rows.Next() {
		if err := rows.Scan(&v.seq, &size, &v.xmin, nil, nil, nil, nil, nil); err != nil {
			return nil, false, err
		}
		list, total = append(list, newRow(v, size, rows.RawValues()[3:])), total+size
	}
	return list, len(list) == limit || total >= maxRoundBytes, rows.Err()
}

// keepOrder denies the rows that would overtake a pending row of their topic with a seq up to passed.
func (s *session) keepOrder(ctx context.Context, passed int64, rows []row) error {
	byTopic := map[string][]*row{}
	for i := range rows {
		if r := &rows[i]; r.rejected == nil && protocol.CheckTopic(r.event.Topic) == nil {
			byTopic[r.event.Topic] = append(byTopic[r.event.Topic], r)
		}
	}
	if len(byTopic) == 0 {
		return nil
	}
	query := fmt.Sprintf(`SELECT topic, min(seq) FROM %s WHERE %s AND seq <= $1 AND topic::text = ANY($2::text[]) GROUP BY topic`, s.table, isPending)
	skipped, err := s.conn.Query(ctx, query, passed, slices.Collect(maps.Keys(byTopic)))
	if err != nil {
		return err
	}
	var topic string
	var first int64
	_, err = pgx.ForEachRow(skipped, []any{&topic, &first}, func() error {
		for _, r := range byTopic[topic] {
			r.denied = protocol.Forbidden.Errorf("waiting for row %d of the same topic", first)
		}
		return nil
	})
	return err
}

func scanVersion(from pgx.CollectableRow) (v version, err error) {
	err = from.Scan(&v.seq, &v.xmin)
	return v, err
}

// lockSettled locks and returns the published and the rejected rows, except those that the application has changed since
// they were read, or is holding. skipped reports whether there are such rows. They stay pending for a later round.
func (s *session) lockSettled(ctx context.Context, rows []row) (locked []row, skipped bool, err error) {
	settled := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !r.published && r.rejected == nil })
	if len(settled) == 0 {
		return nil, false, nil
	}
	numbers := make([]int64, len(settled))
	for i := range settled {
		numbers[i] = settled[i].seq
	}
	query := fmt.Sprintf(`SELECT seq, xmin::text FROM %s WHERE seq = ANY($1::bigint[]) FOR UPDATE SKIP LOCKED`, s.table)
	found, _ := s.conn.Query(ctx, query, numbers)
	var v version
	current := make(map[version]bool, len(numbers))
	_, err = pgx.ForEachRow(found, []any{&v.seq, &v.xmin}, func() error { // includes the error of Query
		current[v] = true
		return nil
	})
	locked = slices.DeleteFunc(settled, func(r row) bool { return !current[r.version] })
	return locked, len(locked) < len(numbers), err
}

const markSQL = `UPDATE %s SET error = $1 WHERE seq = $2`

// commit deletes the published rows, marks the rejected ones and ends the transaction.
func (s *session) commit(ctx context.Context, rows []row) error {
	var batch pgx.Batch
	var published []int64
	var unchanged int64 // a trigger or a rule can cancel a change without an error
	count := func(tag pgconn.CommandTag) error {
		unchanged -= tag.RowsAffected()
		return nil
	}
	for i := range rows {
		if r := &rows[i]; r.published {
			published = append(published, r.seq)
		} else if r.rejected != nil {
			batch.Queue(fmt.Sprintf(markSQL, s.table), s.storable(r.reason()), r.seq).Exec(count)
		}
	}
	unchanged = int64(len(published) + batch.Len())
	if len(published) > 0 {
		batch.Queue(fmt.Sprintf(`DELETE FROM %s WHERE seq = ANY($1::bigint[])`, s.table), published).Exec(count)
	}
	if batch.Len() > 0 {
		err := s.conn.SendBatch(ctx, &batch).Close()
		if err != nil {
			return err
		}
	}
	if unchanged != 0 {
		return s.commitRest(ctx, rows)
	}
	_, err := s.conn.Exec(ctx, "COMMIT")
	return err
}

// commitEach is commit after a content error, such as a violated constraint.
func (s *session) commitEach(ctx context.Context, rows []row) error {
	for i := range rows {
		r := &rows[i]
		if !r.published {
			continue
		}
		_, err := s.try(ctx, fmt.Sprintf(`DELETE FROM %s WHERE seq = $1`, s.table), r.seq)
		if isContentError(err) {
			r.keep(err.Error())
		} else if err != nil {
			return err
		}
	}
	return s.commitRest(ctx, rows)
}

// keep rejects a published row that cannot be deleted.
func (r *row) keep(cause string) {
	r.published, r.rejected = false, protocol.Conflict.Errorf("the row was published, but cannot be deleted: %s", cause)
}

var errUnchanged = errors.New("no row could be deleted or marked; a trigger or a rule of the table cancels both")

// commitRest marks the published and the rejected rows that are still pending, and ends the transaction. It fails if the
// round has changed nothing, so that the next one does not follow at once.
func (s *session) commitRest(ctx context.Context, rows []row) error {
	settled := map[int64]*row{}
	for i := range rows {
		if r := &rows[i]; r.published || r.rejected != nil {
			settled[r.seq] = r
		}
	}
	query := fmt.Sprintf(`SELECT seq FROM %s WHERE %s AND seq = ANY($1::bigint[])`, s.table, isPending)
	found, _ := s.conn.Query(ctx, query, slices.Collect(maps.Keys(settled)))
	pending, err := pgx.CollectRows(found, pgx.RowTo[int64]) // includes the error of Query
	if err != nil {
		return err
	}
	progress := len(settled) == 0 || len(pending) < len(settled)
	for _, seq := range pending {
		marked, err := s.mark(ctx, settled[seq])
		if err != nil {
			return err
		}
		progress = progress || marked
	}
	_, err = s.conn.Exec(ctx, "COMMIT")
	if err == nil && !progress {
		return errUnchanged
	}
	return err
}

// mark stores why a row stays, or only the code if the table rejects the reason.
func (s *session) mark(ctx context.Context, r *row) (marked bool, err error) {
	if r.published {
		r.keep("a trigger or a rule cancels the deletion")
	}
	marked, err = s.try(ctx, fmt.Sprintf(markSQL, s.table), s.storable(r.reason()), r.seq)
	if isContentError(err) {
		return s.try(ctx, fmt.Sprintf(markSQL, s.table), s.storable(string(r.rejected.Code)), r.seq)
	}
	return marked, err
}

// try runs a statement whose failure leaves the transaction usable, and reports whether it has changed a row.
func (s *session) try(ctx context.Context, sql string, args ...any) (changed bool, err error) {
	if _, err := s.conn.Exec(ctx, "SET CONSTRAINTS ALL IMMEDIATE; SAVEPOINT untried"); err != nil {
		return false, err
	}
	tag, err := s.conn.Exec(ctx, sql, args...)
	if err != nil {
		_, _ = s.conn.Exec(ctx, "ROLLBACK TO untried") // the next statement fails if this one does
	}
	return tag.RowsAffected() > 0, err
}

// storable escapes a reason so that every database encoding can store it, and shortens it to fit.
func (s *session) storable(reason string) string {
	quoted := strconv.QuoteToASCII(reason)
	reason = strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
	return reason[:min(len(reason), s.reasonBytes)]
}
