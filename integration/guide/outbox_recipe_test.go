//go:build ci

package guide

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/postgres"
	"github.com/pushd/pushd/protocol/client"
)

func TestTheOutboxRecipeEscapesAsTheClientsDo(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	page, err := os.ReadFile(harness.OutboxGuide)
	if err != nil {
		t.Fatal(err)
	}
	recipe := regexp.MustCompile("(?s)```sql\n(CREATE FUNCTION escape_segment.*?)```").FindSubmatch(page)
	if recipe == nil {
		t.Fatal("outbox.md has no recipe for escaping")
	}
	schema, err := exec.Command(harness.Binary, "relay", "postgres", "--print-schema").Output()
	if err != nil {
		t.Fatal(err)
	}
	server := postgres.Start(t, harness.FreeAddr(t))
	postgres.Exec(t, postgres.Connect(t, server.URL), "CREATE DATABASE latin1 TEMPLATE template0 ENCODING latin1")

	for database, last := range map[string]rune{"postgres": unicode.MaxRune, "latin1": unicode.MaxLatin1} {
		conn := postgres.Connect(t, strings.Replace(server.URL, "/postgres?", "/"+database+"?client_encoding=UTF8&", 1))
		postgres.Exec(t, conn, string(schema))
		postgres.Exec(t, conn, string(recipe[1]))
		topic := postgres.QueryValue[string](t, conn, "SELECT topic FROM pushd_outbox")
		if !strings.Contains(string(page), "`"+topic+"`") {
			t.Errorf("%s: got the topic %s, want the one that the page names", database, topic)
		}
		ids := idsToEscape(last)
		escaped := postgres.QueryValue[[]string](t, conn,
			"SELECT array_agg(escape_segment(id) ORDER BY n) FROM unnest($1::text[]) WITH ORDINALITY ids(id, n)", ids)
		for i, id := range ids {
			if want := client.EscapeSegment(id); escaped[i] != want {
				t.Errorf("%s: %q: got %q, want %q", database, id, escaped[i], want)
			}
		}
	}
}

// idsToEscape returns ids with characters up to last. None has NUL, which PostgreSQL's text cannot hold.
func idsToEscape(last rune) []string {
	ids := []string{"", "auth0|5f", "a.b.**", "~2E", "a\n", `\101`, "café ", strings.Repeat("é.x", 1000)}
	for r := rune(1); r <= unicode.MaxLatin1; r++ {
		ids = append(ids, string(r))
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range 500 {
		var id []byte
		for _, most := range []rune{unicode.MaxASCII, last, min(last, 0xFFFF), unicode.MaxASCII} {
			id = utf8.AppendRune(id, 1+random.Int32N(most))
		}
		ids = append(ids, string(id))
	}
	return ids
}
