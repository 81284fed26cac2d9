package bench

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/integration/internal/harness"
)

const (
	usersSecret    = "the secret that signs the tokens of these benchmarks"
	connectedUsers = 15_000
)

func userToken(b *testing.B, sub string, patterns ...string) string {
	spec := auth.TokenSpec{Subject: sub, Lifetime: time.Hour, Cap: map[string][]string{}}
	for _, pattern := range patterns {
		spec.Cap[pattern] = []string{"*"}
	}
	token, err := auth.SignToken([]byte(usersSecret), spec, time.Now())
	if err != nil {
		b.Fatal(err)
	}
	return token
}

// startWithTokens starts one node that requires tokens.
func startWithTokens(b *testing.B, program string) *scaleLoad {
	key := filepath.Join(b.TempDir(), "auth.key")
	err := os.WriteFile(key, []byte(usersSecret+"\n"), 0o600)
	if err != nil {
		b.Fatal(err)
	}
	p := harness.NewNode(b, "n1", "--auth-hs256-key-file", key)
	p.Program, p.Token = program, userToken(b, "operator", "**", "$**")
	p.Serve()
	l := &scaleLoad{b: b, nodes: []*harness.Process{p}, node: p, front: p}
	b.Cleanup(l.close)
	return l
}

// connectUsers opens n WebSockets to a topic, each for a user of its own.
func (l *scaleLoad) connectUsers(topic string, n int) {
	for i := range n {
		token := userToken(l.b, fmt.Sprintf("%s-%030d", topic[:1], i), topic)
		l.connectWith("/v1/events?topic="+topic, http.Header{"Authorization": {"Bearer " + token}})
	}
	l.await("every subscription", &l.subscribed, n)
}

// repeatRequests sends n requests on each of some connections, and waits for the response to each depth of them.
func (l *scaleLoad) repeatRequests(connections, n, depth int, request func(connection, i int) string) {
	var clients sync.WaitGroup
	defer clients.Wait()
	for connection := range connections {
		clients.Go(func() {
			c, err := net.Dial("tcp", l.front.Client)
			if err != nil {
				l.b.Error(err)
				return
			}
			defer c.Close()
			in, out := bufio.NewReader(c), bufio.NewWriter(c)
			for sent := 0; sent < n && err == nil; sent += depth {
				for i := range depth {
					_, _ = out.WriteString(request(connection, sent+i)) // Flush reports an error
				}
				err = out.Flush()
				for i := 0; i < depth && err == nil; i++ {
					err = readSuccess(in)
				}
			}
			if err != nil {
				l.b.Error(err)
			}
		})
	}
}

func readSuccess(in *bufio.Reader) error {
	response, err := http.ReadResponse(in, nil)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode > http.StatusCreated {
		err = fmt.Errorf("got %d %s", response.StatusCode, body)
	}
	return err
}

// BenchmarkUsersCPU compares the paths that count for users with the program in PUSHD_BASELINE.
func BenchmarkUsersCPU(b *testing.B) {
	const subscribers, burstSubscribers, clients = 2000, 200, 16
	nodes := [2]*scaleLoad{startWithTokens(b, harness.Binary), startWithTokens(b, baselineProgram(b))}
	polls, posts := map[*scaleLoad][]string{}, []string{}
	for _, l := range nodes {
		l.connectUsers("fan", subscribers)
		l.connectUsers("burst", burstSubscribers)
		l.node.Store("polled", "x")
		cursor := l.node.Store("polled", "x").Cursor
		l.node.Store("polled", "x")
		for i := range clients {
			head := " HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer " + userToken(b, fmt.Sprint("client-", i), "**") + "\r\n"
			polls[l] = append(polls[l], "GET /v1/events?topic=polled&after="+cursor+head+"\r\n")
			posts = append(posts, "POST /v1/topics/posted/events"+head+"Content-Length: 2\r\n\r\nhi")
		}
	}
	compareCPU(b, nodes, []cpuWorkload{
		{"fan-out", func(l *scaleLoad) {
			for range 10 {
				l.node.Store("fan", scaleMark)
				l.await("the event", &l.delivered, subscribers)
			}
		}},
		{"bursts", func(l *scaleLoad) {
			l.publish(1000, func(int) string { return "burst" })
			l.await("the burst", &l.delivered, 1000*burstSubscribers)
		}},
		{"short-polls", func(l *scaleLoad) { l.repeatRequests(clients, 600, 1, func(c, _ int) string { return polls[l][c] }) }},
		{"posts", func(l *scaleLoad) { l.repeatRequests(clients, 300, 1, func(c, _ int) string { return posts[c] }) }},
	})
}

// BenchmarkUsersConnected reports the memory of idle connections beside PUSHD_BASELINE, and what a sorted query costs.
func BenchmarkUsersConnected(b *testing.B) {
	for name, program := range map[string]string{"build": harness.Binary, "baseline": baselineProgram(b)} {
		b.Run(name, func(b *testing.B) {
			l := startWithTokens(b, program)
			heap, rss := l.heap(), resident(b, l.nodes)
			l.connectUsers("idle", connectedUsers)
			<-time.After(11 * time.Second) // a node at rest returns its garbage
			b.ReportMetric(float64(resident(b, l.nodes)-rss)/connectedUsers, "resident-B/conn")
			b.ReportMetric((l.heap()-heap)*(1<<20)/connectedUsers, "heap-B/conn")
			if name == "build" {
				l.measureQueries()
			}
		})
	}
}

// measureQueries reports the time of sorted queries that follow each other, and that of a client's polls without and beside them.
func (l *scaleLoad) measureQueries() {
	timed := func(path string, until func() bool) (ms []float64) {
		for !until() {
			began := time.Now()
			_, err := l.node.Get(path)
			if err != nil {
				l.b.Error(err)
				break
			}
			ms = append(ms, time.Since(began).Seconds()*1000)
		}
		return ms
	}
	forSeconds := func() func() bool {
		end := time.Now().Add(5 * time.Second)
		return func() bool { return time.Now().After(end) }
	}
	p99 := func(ms []float64) float64 { return slices.Sorted(slices.Values(ms))[len(ms)*99/100] }
	const poll = "/v1/events?topic=polled"
	l.b.ReportMetric(p99(timed(poll, forSeconds())), "poll-p99-ms")
	var operator sync.WaitGroup
	var queries []float64
	operator.Go(func() { queries = timed("/v1/users?sort=sent", forSeconds()) })
	beside := timed(poll, forSeconds())
	operator.Wait()
	l.b.ReportMetric(p99(beside), "poll-p99-beside-ms")
	l.b.ReportMetric(median(queries), "query-ms")
}

// BenchmarkUsersPassing lets a million addresses poll once through a proxy, beside PUSHD_BASELINE.
func BenchmarkUsersPassing(b *testing.B) {
	const addresses, connections = 1_000_000, 64
	for _, loops := range []int{2, 64} {
		for name, program := range map[string]string{"build": harness.Binary, "baseline": baselineProgram(b)} {
			b.Run(fmt.Sprint(loops, "-loops/", name), func(b *testing.B) {
				p := harness.NewNode(b, "n1", "--trusted-proxies", "127.0.0.1")
				p.Program, p.Run = program, func(cmd *exec.Cmd) error {
					cmd.Env = append(os.Environ(), fmt.Sprint("GOMAXPROCS=", loops))
					return cmd.Start()
				}
				p.Serve()
				l := &scaleLoad{b: b, nodes: []*harness.Process{p}, node: p, front: p}
				defer l.close()
				heap := l.heap()
				l.repeatRequests(connections, addresses/connections, 25, func(c, i int) string {
					return fmt.Sprintf("GET /v1/events?topic=a HTTP/1.1\r\nHost: node\r\nX-Forwarded-For: 2001:db8::%x:%x\r\n\r\n", c, i)
				})
				b.ReportMetric(float64(resident(b, l.nodes))/(1<<20), "resident-MiB")
				b.ReportMetric(l.heap()-heap, "heap-MiB")
			})
		}
	}
}
