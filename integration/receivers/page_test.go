//go:build ci

package receivers

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/pushd/pushd/integration/internal/cell"
)

// page is the page of a recipe, as its backend serves it.
type page struct {
	address  string                 // of the backend
	location func(v *viewer) string // the path, query and fragment that show the viewer's answer
	prepare  string                 // statements that run before the page's own
	read     string                 // an expression for the cell.View that the page shows; $ returns the text of an element
}

// observer reports every state of a page that a user could see.
const observer = `<script>{
	%s;
	const $ = (selector) => document.querySelector(selector)?.textContent ?? "";
	new MutationObserver(() => parent.postMessage({ view: %s }, "*")).observe(document, { subtree: true, childList: true, characterData: true, attributes: true });
	addEventListener("error", ({ message }) => parent.postMessage({ error: message }, "*"));
}</script>`

// openIn returns the function open of a display, which loads the page into a frame.
//
// Each frame has its own proxy, which adds the observer, and whose port gives the frame its own six connections.
func (p page) openIn(chromium *peer) func(*viewer) {
	return func(v *viewer) {
		forward := newForwarder(p.address)
		forward.ModifyResponse = p.addObserver
		front := httptest.NewServer(forward)
		v.scenario.t.Cleanup(func() {
			_ = front.Config.Close() // the browser may keep a connection after the frame has gone
			front.Close()
		})
		chromium.show(v, cell.Cell{Receiver: "frame", Page: front.URL + p.location(v)})
	}
}

func (p page) addObserver(response *http.Response) error {
	if !strings.HasPrefix(response.Header.Get("Content-Type"), "text/html") {
		return nil
	}
	defer response.Body.Close()
	html, err := io.ReadAll(response.Body)
	response.Body = io.NopCloser(strings.NewReader(string(html) + fmt.Sprintf(observer, p.prepare, p.read))) // modules run after the document is parsed
	response.Header.Del("Content-Length")
	return err
}
