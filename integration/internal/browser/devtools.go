package browser

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/integration/internal/harness"
)

// DevTab is a page in the browser that a test looks into over DevTools.
type DevTab struct {
	conn   net.Conn
	calls  int
	Errors []string // what the browser's own console has noted
}

// devMessage is what DevTools say: an answer, which has the id of its call, or an event.
type devMessage struct {
	ID     int
	Result json.RawMessage
	Error  json.RawMessage
	Method string
	Params struct {
		Type  string
		Entry struct{ Level, Source string }
	}
}

// OpenTab opens an empty tab, which is closed when the test ends.
func (b *Browser) OpenTab(t testing.TB) *DevTab {
	t.Helper()
	made := b.NewTab(t, "about:blank")
	ctx, cancel := context.WithTimeout(t.Context(), harness.ReadyWithin)
	defer cancel()
	conn, _, _, err := ws.Dial(ctx, made.WebSocketDebuggerURL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	d := &DevTab{conn: conn}
	for _, method := range []string{"Runtime.enable", "Log.enable"} {
		if err := d.Call(method, nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// OpenPage opens a URL in a tab of its own.
func (b *Browser) OpenPage(t testing.TB, address string) *DevTab {
	t.Helper()
	d := b.OpenTab(t)
	if err := d.Call("Page.navigate", map[string]any{"url": address}, nil); err != nil {
		t.Fatal(err)
	}
	return d
}

// Call runs a method of DevTools, and decodes its result unless that is nil.
func (d *DevTab) Call(method string, params map[string]any, result any) error {
	d.calls++
	order := map[string]any{"id": d.calls, "method": method}
	if params != nil {
		order["params"] = params
	}
	text, err := json.Marshal(order)
	if err != nil {
		return err
	}
	_ = d.conn.SetDeadline(time.Now().Add(harness.ReadyWithin))
	if err := wsutil.WriteClientText(d.conn, text); err != nil {
		return err
	}
	for {
		text, err := wsutil.ReadServerText(d.conn)
		if err != nil {
			return fmt.Errorf("%s: %w", method, err)
		}
		var said devMessage
		if err := json.Unmarshal(text, &said); err != nil {
			return err
		}
		if said.Method == "Runtime.exceptionThrown" || said.Params.Type == "error" || said.Params.Entry.Level == "error" && said.Params.Entry.Source != "network" { // "network": a 404 is an answer
			d.Errors = append(d.Errors, string(text))
		}
		if said.ID != d.calls {
			continue
		}
		if said.Error != nil {
			return fmt.Errorf("%s: %s", method, said.Error)
		}
		if result == nil {
			return nil
		}
		return json.Unmarshal(said.Result, result)
	}
}

// WaitFor returns when the page shows the text, whatever white space is in it.
func (d *DevTab) WaitFor(text string) error {
	script := `new Promise((done) => {
	const shown = () => (document.body?.innerText ?? "").replace(/\s+/g, " ");
	const look = () => shown().includes(` + strconv.Quote(text) + `) && finish("");
	const finish = (result) => { observer.disconnect(); clearTimeout(timer); done(result); }; // each look forces a layout
	const observer = new MutationObserver(look);
	observer.observe(document, { subtree: true, childList: true, characterData: true });
	const timer = setTimeout(() => finish("it shows " + shown()), ` + PageWithin() + `);
	look();
})`
	got, err := d.Evaluate(script)
	for err != nil && (strings.Contains(err.Error(), "context was destroyed") || strings.Contains(err.Error(), "target navigated")) { // the page was just being loaded
		got, err = d.Evaluate(script)
	}
	if err == nil && got != "" {
		err = errors.New(got)
	}
	return err
}

// PageWithin is how many milliseconds a script may wait, so that it can report what the page shows before its call times out.
func PageWithin() string { return strconv.FormatInt(harness.ReadyWithin.Milliseconds()*9/10, 10) }

// Evaluate runs a script in the page and returns the text that it, or its promise, results in.
func (d *DevTab) Evaluate(script string) (string, error) {
	var said struct {
		Result           struct{ Value any }
		ExceptionDetails json.RawMessage
	}
	params := map[string]any{"expression": script, "awaitPromise": true, "returnByValue": true}
	if err := d.Call("Runtime.evaluate", params, &said); err != nil {
		return "", err
	}
	if said.ExceptionDetails != nil {
		return "", fmt.Errorf("the page answers %s", said.ExceptionDetails)
	}
	text, _ := said.Result.Value.(string)
	return text, nil
}
