package peer

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/ports"
	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// nginxVariable and nchanVariable say where Nchan's two parts are, if not where
// Debian puts them.
const (
	nginxVariable = "PUSHD_PEERS_NGINX"
	nchanVariable = "PUSHD_PEERS_NCHAN"
)

// FindNchan returns the paths of nginx and its module, or an error that says what
// to install.
func FindNchan() (nginx, module string, err error) {
	if nginx = os.Getenv(nginxVariable); nginx == "" {
		nginx = "nginx"
	}
	if module = os.Getenv(nchanVariable); module == "" {
		module = "/usr/lib/nginx/modules/ngx_nchan_module.so"
	}
	if nginx, err = exec.LookPath(nginx); err != nil {
		return "", "", fmt.Errorf("no Nchan: nginx is not installed (packages nginx and libnginx-mod-nchan, or %s and %s): %w", nginxVariable, nchanVariable, err)
	}
	if _, err := os.Stat(module); err != nil {
		return "", "", fmt.Errorf("no Nchan: nginx lacks the module (package libnginx-mod-nchan, or %s): %w", nchanVariable, err)
	}
	return nginx, module, nil
}

// nchanConfig has one worker, which is the process itself, and keeps events in
// shared memory, as many as any load has on its way.
const nchanConfig = `load_module %s;
daemon off; master_process off; worker_processes 1; worker_rlimit_nofile %d; user root;
error_log stderr error; pid %[3]s/pid;
events { use epoll; worker_connections %[2]d; multi_accept on; }
http {
  access_log off; tcp_nodelay on; keepalive_timeout 1h; keepalive_requests 1000000000;
  client_body_temp_path %[3]s; proxy_temp_path %[3]s; fastcgi_temp_path %[3]s; uwsgi_temp_path %[3]s; scgi_temp_path %[3]s;
  nchan_shared_memory_size 512M; nchan_message_buffer_length 2000; nchan_message_timeout 10m;
  server {
    listen %[4]s backlog=%[5]d%[6]s;
    location = /pub { nchan_publisher; nchan_channel_id $arg_id; }
    location = /sub { nchan_subscriber; nchan_channel_id $arg_id; nchan_subscriber_first_message newest; }
    location = /status { nchan_stub_status; }
    location = /poll { nchan_subscriber interval-poll; nchan_channel_id $arg_id; }
  }
}
`

// Nchan is one nginx with Nchan. With a certificate, it serves TLS and HTTP/2.
func Nchan(nginx, module string, files *rig.Certificate) Peer {
	secure := ""
	if files != nil {
		secure = fmt.Sprintf(" ssl http2; ssl_protocols TLSv1.3; ssl_certificate %s; ssl_certificate_key %s", files.Cert, files.Key)
	}
	return Peer{Name: rig.NchanName, Start: func(b *testing.B) *crowd.Server {
		dir, addr := b.TempDir(), ports.TempAddr(b)
		config := filepath.Join(dir, "nginx.conf")
		text := fmt.Sprintf(nchanConfig, module, proc.FileLimit(b)-100, dir, addr, crowd.Backlog, secure)
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			b.Fatal(err)
		}
		p := proc.StartPinned(b, nil, nginx, "-p", dir, "-e", "stderr", "-c", config)
		rig.Wait(b, "nginx", func() error {
			conn, err := net.Dial("tcp", addr)
			if err == nil {
				_ = conn.Close()
			}
			return err
		})
		return &crowd.Server{
			Process: p, Name: rig.NchanName, Addr: addr, Kinds: []crowd.Kind{crowd.SSE, crowd.LongPoll, crowd.ShortPoll, crowd.Post}, Open: openNchan, Place: placeOfNchan, Where: whereNchan(addr),
			Publish: crowd.Publishing{Addr: addr, Refused: "HTTP/1.1 4", AppendAll: appendPosts},
		}
	}}
}

// openNchan is a request of a reader. What it has had is in the headers of any
// kind.
func openNchan(k crowd.Kind, topic int, after string) []byte {
	path, more := "/sub", ""
	switch k {
	case crowd.Post:
		return crowd.AppendPost(nil, "/pub?id="+crowd.TopicName(topic), crowd.AppendEvent(nil, topic, 0))
	case crowd.SSE:
		more = "Accept: text/event-stream\r\n"
	case crowd.ShortPoll:
		path = "/poll"
	case crowd.WebSocket:
		more = crowd.UpgradeHeaders
	}
	if modified, tag, ok := strings.Cut(after, "; "); ok {
		more += "If-Modified-Since: " + modified + "\r\nIf-None-Match: " + tag + "\r\n"
	}
	return []byte("GET " + path + "?id=" + crowd.TopicName(topic) + " HTTP/1.1\r\nHost: x\r\n" + more + "\r\n")
}

// placeOfNchan is what its headers say, in the form that openNchan takes.
func placeOfNchan(head []byte) string {
	return string(crowd.HeaderField(head, "Last-Modified: ")) + "; " + string(crowd.HeaderField(head, "Etag: "))
}

// whereNchan asks where a topic ends.
func whereNchan(addr string) func(topic int) (string, error) {
	return func(topic int) (string, error) {
		body, _, err := rig.Get("http://"+addr+"/pub?id="+crowd.TopicName(topic), "text/json")
		if err != nil {
			return "", err
		}
		var said struct {
			Last string `json:"last_message_id"`
		}
		if err := json.Unmarshal(body, &said); err != nil {
			return "", err
		}
		seconds, tag, _ := strings.Cut(said.Last, ":")
		at, err := strconv.ParseInt(seconds, 10, 64)
		return time.Unix(at, 0).UTC().Format(http.TimeFormat) + "; " + tag, err
	}
}

// appendPosts appends a POST for each event.
func appendPosts(dst []byte, topics []int, events [][]byte) []byte {
	for i, e := range events {
		dst = crowd.AppendPost(dst, "/pub?id="+crowd.TopicName(topics[i]), e)
	}
	return dst
}
