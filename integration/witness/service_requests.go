package witness

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

// startRequests repeats the other requests of applications at a node, each kind on its own, so that a fault meets them all.
func (s *Service) startRequests(node int) {
	own := fmt.Sprint(s.prefix, "at", node, ".")
	topics, consumer := "/v1/topics/"+own, "/v1/consumers/"+strings.ReplaceAll(own, ".", "-")+"jobs"
	s.create(consumer, fmt.Sprintf(`{"topics":["%sjobs.*"]}`, own))
	send := func(method, path, body string) error {
		_, err := s.request(node, method, path, body)
		return err
	}
	kinds := []func(n int) error{
		func(int) error { return send(http.MethodGet, "/v1/topics?limit=1", "") },
		func(int) error { return send(http.MethodGet, s.webhook, "") },
		func(int) error { return send(http.MethodGet, s.events("latest"), "") },
		func(n int) error {
			return send(http.MethodPut, "/v1/policies/"+own+"unused", fmt.Sprintf(`{"max_events":%d}`, 1+n))
		},
		func(n int) error {
			return send(http.MethodPost, fmt.Sprint(topics, "timer.", n, "/events?delay=1s"), "0")
		},
		func(n int) error {
			topic := fmt.Sprint(topics, "brief.", n)
			err := send(http.MethodPost, topic+"/events", "0")
			s.w.sleep(s.w.options.Pause)
			err = cmp.Or(err, send(http.MethodGet, topic, ""))
			s.w.sleep(s.w.options.Pause)
			return cmp.Or(err, send(http.MethodDelete, topic, ""))
		},
		func(n int) error {
			return cmp.Or(send(http.MethodPost, fmt.Sprint(topics, "jobs.", n, "/events"), "0"), s.work(node, consumer))
		},
	}
	for i, kind := range kinds {
		s.run("an application at "+s.url(node), func() (err error) {
			for chance := s.w.chance(100*node + i); err == nil && s.w.pause(chance, 2); {
				err = kind(chance.IntN(serviceTopics))
			}
			return err
		})
	}
}

// create puts a resource, which Stop deletes.
func (s *Service) create(path, body string) {
	_, err := s.request(s.nodes[0], http.MethodPut, path, body)
	s.w.report(err)
	s.created = append(s.created, path)
}

// work pulls jobs and acknowledges them.
func (s *Service) work(node int, consumer string) error {
	s.w.sleep(s.w.options.Pause)
	body, err := s.request(node, http.MethodPost, consumer+"/pull", `{"limit":10}`)
	var pulled struct{ Events []struct{ Receipt string } }
	err = cmp.Or(err, json.Unmarshal(body, &pulled))
	for _, job := range pulled.Events {
		if s.w.sleep(s.w.options.Pause); err == nil {
			_, err = s.request(node, http.MethodPost, consumer+"/ack", fmt.Sprintf(`{"receipts":[%q]}`, job.Receipt))
		}
	}
	return err
}
