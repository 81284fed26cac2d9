package witness

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
)

// These clients are written by hand, because the Go client adds ids, retries and reconnects.

// publish sends an event by HTTP, a batch, and an event by WebSocket in turn.
func (s *Service) publish(node int) error {
	socket, err := s.dial(node, "/v1/events")
	for turn, chance := node, s.w.chance(node); err == nil && s.w.pause(chance, 1); turn++ {
		var payloads []string
		next := func() (topic, payload string) {
			payload = fmt.Sprint(s.serial.Add(1))
			payloads = append(payloads, payload)
			return fmt.Sprint(s.prefix, chance.IntN(serviceTopics)), payload
		}
		envelope := func() string {
			topic, payload := next()
			return fmt.Sprintf(`{"topic":%q,"data":%s}`, topic, payload)
		}
		began := time.Now()
		switch turn % 3 {
		case 0:
			topic, payload := next()
			_, err = s.request(node, http.MethodPost, "/v1/topics/"+topic+"/events", payload)
		case 1:
			_, err = s.request(node, http.MethodPost, "/v1/events", "["+envelope()+","+envelope()+","+envelope()+"]")
		default:
			err = socket.publish(envelope())
		}
		for i := 0; err == nil && i < len(payloads); i++ {
			s.oracle.Acknowledged(payloads[i])
		}
		err = cmp.Or(err, s.oracle.Timed(began, time.Now()))
	}
	return err
}

func (s *Service) events(after string) string {
	return "/v1/events?topic=" + s.prefix + "*&after=" + after
}

func (s *Service) shortPoll(node int, receive func(string)) error { return s.poll(node, "", receive) }

func (s *Service) longPoll(node int, receive func(string)) error {
	return s.poll(node, "&wait=3s", receive)
}

func (s *Service) poll(node int, wait string, receive func(string)) error {
	for after := "earliest"; s.w.sleep(s.w.options.Pause); {
		var page struct {
			Events []struct{ Data json.RawMessage }
			Cursor string
		}
		body, err := s.request(node, http.MethodGet, s.events(after)+"&limit=1000"+wait, "")
		if err := cmp.Or(err, json.Unmarshal(body, &page)); err != nil {
			return err
		}
		for _, e := range page.Events {
			receive(string(e.Data))
		}
		after = page.Cursor
	}
	return nil
}

func (s *Service) readSSE(node int, receive func(string)) error {
	stream, err := s.open(s.w.running, node, http.MethodGet, s.events("earliest"), "text/event-stream", "")
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	lines, last := bufio.NewScanner(stream), ""
	for lines.Scan() {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if ok && strings.HasPrefix(data, "{") { // payloads are numbers
			last = data
		} else if ok {
			receive(data)
		}
	}
	return fmt.Errorf("the stream ended after %s: %w", last, cmp.Or(lines.Err(), io.EOF))
}

func (s *Service) readSocket(node int, receive func(string)) error {
	socket, err := s.dial(node, s.events("earliest"))
	if err != nil {
		return err
	}
	for m := range socket.messages {
		if m.Event != nil {
			receive(string(m.Event.Data))
		}
	}
	return socket.err
}

// socket is a WebSocket with the JSON subprotocol. It is closed when the clients stop.
type socket struct {
	io.Reader
	io.Writer
	messages chan socketMessage // closed after an error
	err      error
}

type socketMessage struct {
	Event            *struct{ Data json.RawMessage }
	Published, Error json.RawMessage
}

func (s *Service) dial(node int, path string) (*socket, error) {
	dialer := ws.Dialer{
		NetDial: s.w.options.Dial, Protocols: []string{"pushd.v1.json"}, Timeout: serviceTimeout,
		Header: ws.HandshakeHeaderHTTP{"Authorization": {"Bearer " + AdminKey}},
	}
	conn, buffered, _, err := dialer.Dial(s.w.running, "ws"+strings.TrimPrefix(s.url(node), "http")+path)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(s.w.running, func() { _ = conn.Close() })
	k := &socket{Reader: conn, Writer: conn, messages: make(chan socketMessage)}
	if buffered != nil {
		k.Reader = buffered
	}
	s.w.clients.Go(func() {
		defer close(k.messages)
		k.err = k.read(s.w.running)
	})
	return k, nil
}

// read passes on events and acknowledgements, and responds to pings.
func (k *socket) read(ctx context.Context) error {
	for {
		frame, err := wsutil.ReadServerText(k)
		if err != nil {
			return err
		}
		for line := range strings.Lines(string(frame)) {
			var m socketMessage
			if json.Unmarshal([]byte(line), &m) != nil || m.Error != nil {
				return fmt.Errorf("the WebSocket got %s", line)
			}
			if m.Event == nil && m.Published == nil {
				continue
			}
			select {
			case k.messages <- m:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

func (k *socket) publish(envelope string) error {
	frame := ws.MaskFrame(ws.NewTextFrame([]byte(`{"id":1,"publish":` + envelope + `}`)))
	if _, err := k.Write(ws.MustCompileFrame(frame)); err != nil { // in one write, so that no pong interrupts it
		return err
	}
	select {
	case _, ok := <-k.messages:
		if !ok {
			return k.err
		}
		return nil
	case <-time.After(serviceTimeout):
		return fmt.Errorf("the WebSocket did not acknowledge %s", envelope)
	}
}
