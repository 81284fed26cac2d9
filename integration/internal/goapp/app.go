package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/protocol/client"
)

var errPlanned = errors.New("the application's own failure")

// app is the application of one cell.
type app struct {
	cell.Cell
	client *client.Client
	report func(cell.Report)
	going  chan struct{}
	stop   func()

	mu    sync.Mutex    // guards what follows, and Marks
	leave func()        // ends the present receiver
	limit time.Duration // of the next read; 0 means none
}

// run starts one receiver after the other, until the cell stops, fails or has read the end of its topic.
func (a *app) run(ctx context.Context) {
	defer a.report(cell.Report{Done: true})
	var err error
	a.client, err = client.New(client.Options{Servers: a.URLs, GetToken: a.token})
	if err != nil {
		a.report(cell.Report{Error: err.Error()})
		return
	}
	defer a.client.Close()
	a.report(cell.Report{Ready: true})
	select {
	case <-a.going:
	case <-ctx.Done():
	}
	for ctx.Err() == nil && err == nil {
		err = a.receive(ctx)
	}
	if err != nil && !errors.Is(err, client.ErrTopicEnded) {
		a.report(cell.Report{Error: err.Error()})
	}
}

// receive runs one receiver until the application leaves it.
func (a *app) receive(ctx context.Context) error {
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	a.mu.Lock()
	a.leave = leave
	a.mu.Unlock()
	receivers := map[string]func(context.Context) error{"Next": a.next, "All": a.all, "Consume": a.consume, "Pull": a.pull}
	err := receivers[a.Receiver](ctx)
	if errors.Is(err, errPlanned) || ctx.Err() != nil {
		return nil
	}
	return err
}

func (a *app) token(ctx context.Context) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.TokenURL, nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	token, err := io.ReadAll(response.Body)
	return string(token), err
}

// tokenOf returns "" for an event that is not a token.
func tokenOf(event client.Event) (token string) {
	if event.Type == "token" && json.Unmarshal(event.Data, &token) != nil {
		return string(event.Data)
	}
	return token
}

// act performs the cell's action if the token is marked. It panics for [cell.Throw].
func (a *app) act(token string) {
	a.mu.Lock()
	ms, marked := a.Marks[token]
	delete(a.Marks, token)
	pause, leave := time.Duration(ms*float64(time.Millisecond)), a.leave
	if marked && a.Action == cell.Timeout {
		a.limit = max(pause, time.Microsecond)
	}
	a.mu.Unlock()
	if !marked || a.Action == cell.Timeout {
		return
	}
	if a.Action == cell.Cancel {
		time.AfterFunc(pause, func() {
			leave()
			a.report(cell.Report{Acted: true})
		})
		return
	}
	a.report(cell.Report{Acted: true})
	switch a.Action {
	case cell.Slow:
		time.Sleep(pause)
	case cell.Throw:
		panic(errPlanned)
	case cell.Publish:
		_, err := a.client.Publish(context.Background(), "replies", []byte(token))
		if err != nil {
			a.report(cell.Report{Error: err.Error()})
		}
	case cell.Unsubscribe:
		leave()
	}
}

// limited runs a read under the time limit that a mark has set. Its timeout is no error.
func (a *app) limited(ctx context.Context, read func(context.Context) error) error {
	a.mu.Lock()
	limit := a.limit
	a.mu.Unlock()
	if limit == 0 {
		return read(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := read(ctx)
	if err == nil || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return err
	}
	a.mu.Lock()
	a.limit = 0
	a.mu.Unlock()
	a.report(cell.Report{Acted: true})
	return nil
}

// recovered runs f, and returns the application's own panic as an error.
func recovered(f func() error) (err error) {
	defer func() {
		if cause := recover(); cause == errPlanned {
			err = errPlanned
		} else if cause != nil {
			panic(cause)
		}
	}()
	return f()
}
