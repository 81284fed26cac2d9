package metrics

import (
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol"
)

const (
	maxRejections  = 256       // entries per node
	maxDetailBytes = 512       // of an entry's detail
	maxNameBytes   = 256       // of its topic and its sub
	rejectionLife  = time.Hour // after its latest occurrence
)

// Attempt describes a request that was rejected.
type Attempt struct {
	Operation protocol.Operation
	Transport protocol.Transport
	Topic     string     // may be invalid or empty
	Source    string     // of an inbound webhook; may be unknown
	Sub       string     // from a verified credential; "": none
	Addr      netip.Addr // tells clients without a Sub apart; it is not listed

	RefusedToken bool // Sub is that of a token that was refused
}

// Culprit returns the topic that an error names, or else the first one.
func Culprit(topics []protocol.Selector, e *protocol.Error) string {
	if len(topics) == 0 {
		return ""
	}
	i := slices.IndexFunc(topics, func(t protocol.Selector) bool { return strings.Contains(e.Detail, protocol.Quote(t.String())) })
	return topics[max(i, 0)].String()
}

// Rejections is a bounded list of recent rejections. Equal ones share an entry. When the list
// is full, the client with the most entries loses its oldest, so a flood displaces only itself.
// The zero value is ready, and safe for concurrent use.
type Rejections struct {
	mu      sync.Mutex                    // guards what follows
	entries []*entry                      // least recent first
	index   map[protocol.Rejection]*entry // by key
	shares  map[client]*share
}

type entry struct {
	key   protocol.Rejection // without Time and Count
	time  time.Time
	count uint64
	share *share
}

// client includes the code, because clients behind one proxy or NAT have one address.
type client struct {
	sub  string
	addr netip.Addr
	code protocol.Code
}

type share struct {
	client  client
	entries int
}

// Add records a rejection.
func (l *Rejections) Add(a Attempt, e *protocol.Error) {
	key := protocol.Rejection{
		Code: e.Code, Detail: excerpt(withoutInput(e, a.Topic), maxDetailBytes), Operation: a.Operation, Transport: a.Transport,
		Topic: excerpt(a.Topic, maxNameBytes), Sub: excerpt(a.Sub, maxNameBytes), Source: excerpt(a.Source, maxNameBytes),
	}
	from := client{sub: key.Sub, code: e.Code}
	switch {
	case a.RefusedToken, e.Code == protocol.TokenExpired: // every user meets an expiry or an issuer's mistake
		from.sub = ""
	case from.sub == "":
		from.addr = a.Addr
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.expire(now)
	at := l.index[key]
	if at == nil {
		at = l.insert(key, from)
	} else {
		i := slices.Index(l.entries, at)
		l.entries = append(slices.Delete(l.entries, i, i+1), at)
	}
	at.time = now
	at.count++
}

// List returns the entries, newest first. node is the name of this node.
func (l *Rejections) List(node string) []protocol.Rejection {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire(time.Now())
	list := make([]protocol.Rejection, 0, len(l.entries))
	for _, at := range slices.Backward(l.entries) {
		r := at.key
		r.Time, r.Node, r.Count = at.time.UTC(), node, at.count
		list = append(list, r)
	}
	return list
}

func (l *Rejections) insert(key protocol.Rejection, from client) *entry {
	if l.index == nil {
		l.index, l.shares = map[protocol.Rejection]*entry{}, map[client]*share{}
	}
	if l.shares[from] == nil {
		l.shares[from] = &share{client: from}
	}
	at := &entry{key: key, share: l.shares[from]}
	at.share.entries++
	l.entries, l.index[key] = append(l.entries, at), at
	if len(l.entries) > maxRejections {
		largest := 0
		for i, e := range l.entries {
			if e.share.entries > l.entries[largest].share.entries {
				largest = i
			}
		}
		l.remove(largest)
	}
	return at
}

func (l *Rejections) expire(now time.Time) {
	for len(l.entries) > 0 && now.Sub(l.entries[0].time) > rejectionLife {
		l.remove(0)
	}
}

func (l *Rejections) remove(i int) {
	at := l.entries[i]
	l.entries = slices.Delete(l.entries, i, i+1)
	delete(l.index, at.key)
	if at.share.entries--; at.share.entries == 0 {
		delete(l.shares, at.share.client)
	}
}

var (
	// quoted matches the results of [protocol.Quote], but not the strings in a JSON example.
	quoted = regexp.MustCompile(`(^|[ =(])"(?:[^"\\]|\\.)*"`)
	// credential matches a token, an API key or a webhook secret that was sent in the wrong place.
	credential = regexp.MustCompile(`eyJ[\w.-]{16,}|(?:pk|whsec)_[\w+/=-]{24,}`)
)

// withoutInput returns an error's detail without the values that it quotes, which may be parts of
// a payload or a secret. The topic stays, and so do the names and origins in a permission error.
func withoutInput(e *protocol.Error, topic string) string {
	if e.Code == protocol.Unauthorized || e.Code.Status() == http.StatusForbidden || !strings.Contains(e.Detail, `"`) {
		return e.Detail
	}
	name := strings.TrimSuffix(protocol.Quote(topic), "…")
	return quoted.ReplaceAllStringFunc(e.Detail, func(match string) string {
		if before, _, _ := strings.Cut(match, `"`); match[len(before):] != name {
			return before + `"…"`
		}
		return match
	})
}

// excerpt returns a bounded copy of text without credentials. A substring would keep the whole
// request in memory.
func excerpt(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit] + "…"
	}
	return strings.Clone(strings.ToValidUTF8(credential.ReplaceAllLiteralString(text, "[credential]"), "?"))
}
