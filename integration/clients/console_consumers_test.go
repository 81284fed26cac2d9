//go:build ci

package clients

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/pushd/pushd/protocol/wire"
)

func (u *consoleUser) redelivers() {
	u.t.Helper()
	u.cancels("Redeliver…")
	u.presses("Redeliver…")
	u.presses("Redeliver", "Redelivery started.")
}

// failsAJob leases a consumer's next event, and nacks it for an hour.
func (u *consoleUser) failsAJob(path, failure string) {
	u.t.Helper()
	var pulled wire.Pulled
	_, body := u.other.Ask(http.MethodPost, path+"/pull", `{"wait":"30s"}`)
	if err := json.Unmarshal([]byte(body), &pulled); err != nil || len(pulled.Events) != 1 {
		u.t.Fatalf("got %s, want one event", body)
	}
	u.asks(http.MethodPost, path+"/nack", `{"receipts":["`+pulled.Events[0].Receipt+`"],"delay":"1h","error":"`+failure+`"}`)
}

func (u *consoleUser) usesConsumers() {
	u.t.Helper()
	const path = "/v1/consumers/mail"
	jobs := "jobs." + u.node.Name
	u.visits("consumers", "No consumers.")
	u.asks(http.MethodPut, path, `{"topics":["`+jobs+`"],"max_attempts":1,"lease":"1h"}`)
	u.asks(http.MethodPost, "/v1/topics/"+jobs+"/events", "first")
	u.asks(http.MethodPost, path+"/pull", `{"wait":"30s","lease":"1s"}`)
	u.presses("mail", "Lease 60 min", "Maximum attempts 1", "max_attempts reached no worker acknowledged the event")
	u.finds(path+"/dead-letters", "first")
	u.presses("$consumer.dead.mail")
	u.shows("h1", "$consumer.dead.mail")
	u.visits("consumers/mail", "Leased 0")
	u.redelivers()
	u.asks(http.MethodPut, path, `{"topics":["`+jobs+`"],"lease":"1h"}`)
	for i, retry := range []string{"Retry now", "Retry all"} {
		u.failsAJob(path, fmt.Sprint("<b>declined</b> ", i))
		u.sees(fmt.Sprint("<b>declined</b> ", i, " Retry now"))
		u.presses(retry, "1 event made ready.", "Retrying None.")
	}
	u.asks(http.MethodPost, path+"/pull", `{"wait":"30s","worker":"host:7"}`)
	u.sees("Leased 1", "0 waiting", "3 host:7")
	u.presses(jobs)
	u.shows("h1", jobs)
	u.visits("consumers/mail", "Dead letters 1 in")
	u.sees("no worker acknowledged the event pending")
	u.cancels("Delete…", "1 dead letter will be erased.")
	u.cancels("Erase…")
	u.presses("Erase…")
	u.presses("Erase dead letters", "Dead letters erased.", "Dead letters 0 in")
	u.cancels("Replay…")
	u.presses("Replay…")
	u.fills("Since", "earliest")
	u.presses("Replay", "Replay started.")
	u.cancels("Delete…", "The workers of mail stop")
	u.presses("Delete…")
	u.presses("Delete consumer", "No consumers.")
	u.finds(path, "no_such_consumer")
}
