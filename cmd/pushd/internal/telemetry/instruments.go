package telemetry

import (
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/dispatch"
	"github.com/pushd/pushd/edge/pusher"
)

// instrument is one metric that is read from a [Reading]. Prometheus has it with underscores for dots, and with its unit
// and, for a counter, _total at the end.
type instrument struct {
	name, unit, help string
	counter          bool // the value only grows; otherwise it is a gauge

	value func(r *Reading) float64
	by    func(r *Reading) map[string]uint64 // in place of value: one for each value of label
	label string
	each  func(r *Reading, observe func(n uint64, labels ...attribute.KeyValue)) // in place of both, for several labels
}

func gauge[N int | int64 | float64](name, unit, help string, value func(r *Reading) N) instrument {
	return instrument{name: name, unit: unit, help: help, value: func(r *Reading) float64 { return float64(value(r)) }}
}

// perPendingSet returns a gauge with a series for each replica on this node.
func perPendingSet(name, unit, help string, value func(broker.ScheduledStats) int) instrument {
	return instrument{name: name, unit: unit, help: help, each: func(r *Reading, observe func(uint64, ...attribute.KeyValue)) {
		for _, s := range r.Scheduled {
			observe(uint64(value(s)), attribute.Int("partition", int(s.Partition)))
		}
	}}
}

func counter(name, unit, help string, value func(r *Reading) uint64) instrument {
	return instrument{name: name, unit: unit, help: help, counter: true, value: func(r *Reading) float64 { return float64(value(r)) }}
}

func counters(name, unit, help, label string, by func(r *Reading) map[string]uint64) instrument {
	return instrument{name: name, unit: unit, help: help, counter: true, by: by, label: label}
}

// perApp returns a metric with one value for each Pusher app.
func perApp(name, unit, help string, counter bool, value func(pusher.Stats) uint64) instrument {
	return instrument{name: name, unit: unit, help: help, counter: counter, label: "app", by: func(r *Reading) map[string]uint64 {
		values := make(map[string]uint64, len(r.Pusher))
		for id, stats := range r.Pusher {
			values[id] = value(stats)
		}
		return values
	}}
}

// perConsumer returns a metric with one value for each of the first 1,000 consumers.
func perConsumer(name, unit, help string, counter bool, value func(dispatch.ConsumerFigures) uint64) instrument {
	return instrument{name: name, unit: unit, help: help, counter: counter, label: "consumer", by: func(r *Reading) map[string]uint64 {
		values := make(map[string]uint64, len(r.Consumers))
		for consumer, figures := range r.Consumers {
			values[consumer] = value(figures)
		}
		return values
	}}
}

// instruments are all metrics of a node but its durations, which newMeters has, and those of the Go runtime and the process.
var instruments = []instrument{
	gauge("pushd.ready", "", "1 if the node is ready to serve clients (GET /readyz), otherwise 0.", func(r *Reading) int { return r.Cluster.Ready }),
	counter("pushd.log.dropped_lines", "{line}", "Log lines, including audit lines, that were dropped because standard error was not read or could not be written.", func(r *Reading) uint64 { return r.DroppedLines }),
	{
		name: "pushd.cluster.nodes", unit: "{node}", help: "Cluster nodes known to this node, by state.", label: "state",
		by: func(r *Reading) map[string]uint64 { return r.Cluster.Nodes },
	},
	{
		name: "pushd.peer.unreachable", help: "1 for each node that is up, but does not respond to this node at its peer address.", label: "peer",
		by: func(r *Reading) map[string]uint64 { return r.Cluster.Unreachable },
	},
	gauge("pushd.catalog.leaderless", "", "1 if this node reaches no leader of the catalog, otherwise 0.", func(r *Reading) int { return r.Cluster.CatalogLeaderless }),
	gauge("pushd.partitions", "{partition}", "Partitions of the cluster.", func(r *Reading) int { return r.Cluster.Partitions }),
	gauge("pushd.partition.leaderless", "{partition}", "Partitions with no leader that this node can reach; publishes to them fail.", func(r *Reading) int { return r.Cluster.Leaderless }),
	gauge("pushd.partition.led", "{partition}", "Partitions that this node leads.", func(r *Reading) int { return r.Cluster.Led }),
	gauge("pushd.replica.missing_events", "{event}", "Retained events that replicas on this node lack and other replicas have.", func(r *Reading) int64 { return r.Cluster.MissingEvents }),
	gauge("pushd.partition.under_replicated", "{partition}", "Partitions led by this node with a replica that is down or out of date.", func(r *Reading) int { return r.Cluster.UnderReplicated }),
	gauge("pushd.split.target", "{partition}", "Partition count of the split in progress, until its replicas are spread; otherwise 0.", func(r *Reading) int { return r.Cluster.SplitTarget }),
	gauge("pushd.split.moves_left", "{replica}", "Replica moves that remain after a split.", func(r *Reading) int { return r.Cluster.MovesLeft }),
	gauge("pushd.replica.stored", "By", "Bytes in the event segments of this node's replicas.", func(r *Reading) int64 { return r.Cluster.StoredBytes }),
	gauge("pushd.replica.topics", "{topic}", "Topics in the memory of this node's replicas, including empty and recently deleted ones.", func(r *Reading) int { return r.Broker.Topics }),
	gauge("pushd.replica.catching_up", "{replica}", "Replicas on this node that have not caught up since it started.", func(r *Reading) int { return r.Cluster.CatchingUp }),
	gauge("pushd.replica.lag", "s", "Replication lag of the slowest follower of any partition led by this node.", func(r *Reading) float64 { return r.Cluster.Lag.Seconds() }),
	counter("pushd.leader.changes", "{change}", "Leader elections won by this node, for partitions and the catalog.", func(r *Reading) uint64 { return r.Store.Leaderships }),

	{
		name: "pushd.certificate.remaining", unit: "s", help: "Time until the certificate of the client port expires, by file.", label: "file",
		by: func(r *Reading) map[string]uint64 { return r.Certificates },
	},

	gauge("pushd.disk.free", "By", "Free space on the data directory's disk.", func(r *Reading) int64 { return r.Store.Free }),
	gauge("pushd.disk.min_free", "By", "Free space below which this node rejects new events.", func(r *Reading) int64 { return r.Store.MinFree }),
	gauge("pushd.disk.stalled", "", "1 if the syncs of this node's disk have hung or been slow for several seconds, otherwise 0.", func(r *Reading) int { return r.Cluster.DiskStalled }),
	gauge("pushd.log.queue", "By", "Bytes queued for the write-ahead log.", func(r *Reading) int64 { return r.Store.Queued }),
	gauge("pushd.log.segments", "{file}", "Segment files of the write-ahead log.", func(r *Reading) int { return r.Store.Segments }),
	counters("pushd.damage.found", "{damage}", "Checksum failures in stored data, by kind.", "kind", func(r *Reading) map[string]uint64 {
		return map[string]uint64{"record": r.Broker.Damaged, "replica": r.Store.Rebuilt}
	}),
	counters("pushd.damage.repaired", "{damage}", "Repairs of corrupt data from other replicas, by kind.", "kind", func(r *Reading) map[string]uint64 {
		return map[string]uint64{"record": r.Broker.Repaired, "replica": r.Store.Rebuilt - min(r.Cluster.Refilling, r.Store.Rebuilt)}
	}),

	gauge("pushd.publish.queue", "{event}", "Events queued for their partition's leader.", func(r *Reading) int { return r.Broker.Queued }),
	counter("pushd.event.published", "{event}", "Events successfully published through this node.", func(r *Reading) uint64 { return r.Edge.Published }),
	counter("pushd.event.filtered", "{event}", "Events that subscribers' filters skipped, counted once for subscribers that share a read.", func(r *Reading) uint64 { return r.Broker.Filtered }),
	counter("pushd.event.erased", "{event}", "Events erased through this node. A repeated erasure counts again.", func(r *Reading) uint64 { return r.Broker.Erased }),
	gauge("pushd.erasure.oldest", "s", "Age of the oldest deletion or erasure that has yet to leave this node's disk; 0 if there is none.", func(r *Reading) float64 { return r.Broker.OldestUnerased.Seconds() }),
	counter("pushd.topic.ended", "{topic}", "Topics that clients of this node ended.", func(r *Reading) uint64 { return r.Edge.TopicsEnded }),
	counter("pushd.history.backward_pages", "{page}", "Pages that clients of this node read with before.", func(r *Reading) uint64 { return r.Broker.BackwardPages }),
	counters("pushd.ephemeral.dropped", "{event}", "Ephemeral events dropped from the queue of a slow subscriber, or of a slow or unreachable peer.", "queue", func(r *Reading) map[string]uint64 {
		return map[string]uint64{"subscriber": r.Broker.DroppedForSubscribers, "peer": r.Broker.DroppedForPeers}
	}),
	counters("pushd.event.delivered", "{event}", "Events and gaps written to clients, by encoding.", "encoding", func(r *Reading) map[string]uint64 { return r.Edge.Delivered }),
	counters("pushd.subscriber.gaps", "{gap}", "Gaps written to subscribers, by reason: ranges of events that they can no longer get.", "reason", func(r *Reading) map[string]uint64 { return r.Edge.Gaps }),

	gauge("pushd.connections", "{connection}", "Open client connections.", func(r *Reading) int64 { return r.Edge.Connections }),
	gauge("pushd.loop.connections", "{connection}", "Connections that event loops serve; net/http serves the others.", func(r *Reading) int64 { return r.Edge.LoopConnections }),
	gauge("pushd.readers", "{reader}", "Subscribers on all transports.", func(r *Reading) int64 { return r.Edge.Readers }),
	gauge("pushd.reader.shared", "{subscription}", "Subscriptions that an event loop reads once for several clients.", func(r *Reading) int64 { return r.Edge.SharedReaders }),
	gauge("pushd.state.memory", "By", "Estimated memory of the topics, scheduled events and other state that count toward the ceiling.", func(r *Reading) int64 { return r.Memory.Firm }),
	gauge("pushd.state.memory.limit", "By", "The ceiling for that state (--memory-ceiling); 0 if there is none.", func(r *Reading) int64 { return r.Memory.Ceiling() }),
	gauge("pushd.memory.full", "{node}", "1 while this node has no memory for new topics and scheduled events, else 0.", func(r *Reading) int64 { return r.Memory.full() }),
	gauge("pushd.deduplication.window", "s", "For how long this node's replicas remember event ids; below 600 only for lack of memory.", func(r *Reading) int64 { return int64(r.Memory.Window.Seconds()) }),
	gauge("pushd.client.memory", "By", "Memory held for clients, partly estimated.", func(r *Reading) int64 { return r.Edge.ClientMemory }),
	gauge("pushd.client.memory.limit", "By", "The budget for memory held for clients (--max-client-memory); 0 if there is none.", func(r *Reading) int64 { return r.Edge.ClientMemoryLimit }),
	counter("pushd.reader.stalls", "{stall}", "Times a slow subscriber's socket buffer was full, so that it had to catch up from the log.", func(r *Reading) uint64 { return r.Edge.Stalls }),
	counter("pushd.connection.accepted", "{connection}", "Connections accepted.", func(r *Reading) uint64 { return r.Edge.Accepted }),
	counter("pushd.connection.to_http", "{connection}", "Connections that were handed off from an event loop to net/http.", func(r *Reading) uint64 { return r.Edge.ToHTTP }),
	counter("pushd.handshake.failures", "{connection}", "Connections without a valid TLS handshake or PROXY header in time.", func(r *Reading) uint64 { return r.Edge.FailedHandshakes }),
	gauge("pushd.admission.waiting", "{client}", "TLS handshakes and token checks that wait for a processor.", func(r *Reading) int64 { return r.Edge.AdmissionsWaiting }),
	counters("pushd.admission.refused", "{client}", "TLS handshakes and token checks that were not done, by reason.", "reason", func(r *Reading) map[string]uint64 { return r.Edge.AdmissionsRefused }),
	counters("pushd.limit.reached", "{time}", "Times a client reached a limit, by limit.", "limit", func(r *Reading) map[string]uint64 { return r.Edge.LimitsReached }),
	gauge("pushd.revocations", "{revocation}", "Stored token revocations, including those that have expired since the last change.", func(r *Reading) int { return r.Revocations }),
	counters("pushd.refusals", "{refusal}", "Requests and commands rejected, by error code.", "code", func(r *Reading) map[string]uint64 { return r.Edge.Refusals }),
	counters("pushd.websocket.closes", "{connection}", "WebSockets that the node closed, by close code.", "code", func(r *Reading) map[string]uint64 { return r.Edge.Closes }),

	gauge("pushd.presence.topics", "{topic}", "Topics with presence members on this node.", func(r *Reading) int { return r.Presence.Topics }),
	gauge("pushd.presence.members", "{member}", "Presence members on this node, counted once per topic.", func(r *Reading) int { return r.Presence.Members }),
	gauge("pushd.presence.watched_topics", "{topic}", "Topics whose cluster-wide presence this node tracks.", func(r *Reading) int { return r.Presence.Followed }),
	gauge("pushd.presence.nodes_behind", "{node}", "Nodes whose presence state is not yet synchronized with this node.", func(r *Reading) int { return r.Presence.Behind }),
	counter("pushd.presence.changes", "{change}", "Presence joins and leaves on this node.", func(r *Reading) uint64 { return r.Presence.Changes }),
	counter("pushd.presence.queries", "{query}", "Presence queries sent to other nodes.", func(r *Reading) uint64 { return r.Presence.Asked }),
	counter("pushd.presence.query.failures", "{query}", "Presence queries that received no response.", func(r *Reading) uint64 { return r.Presence.Unheard }),

	{
		name: "pushd.source.requests", unit: "{request}", counter: true,
		help: "Inbound webhook requests, by source and result: stored, duplicate, bad_signature, too_large, failed or no_such_source.",
		each: func(r *Reading, observe func(uint64, ...attribute.KeyValue)) {
			for o, n := range r.Sources {
				observe(n, attribute.String("source", o.Source), attribute.String("result", o.Result))
			}
		},
	},
	{
		name: "pushd.webpush.attempts", unit: "{attempt}", counter: true,
		help: "Attempts to send a Web Push message, by push service and result: delivered, gone, refused, failed or deferred.",
		each: func(r *Reading, observe func(uint64, ...attribute.KeyValue)) {
			for o, n := range r.WebPush {
				observe(n, attribute.String("service", o.Service), attribute.String("result", o.Result))
			}
		},
	},

	perPendingSet("pushd.scheduled.events", "{event}", "Pending events in this node's replicas, by partition.", func(s broker.ScheduledStats) int { return s.Events }),
	perPendingSet("pushd.scheduled.size", "By", "Size of the pending events as their limit counts it, by partition.", func(s broker.ScheduledStats) int { return s.Bytes }),
	perPendingSet("pushd.scheduled.limit", "By", "Size of the pending events at which scheduling is refused, by partition.", func(s broker.ScheduledStats) int { return s.LimitBytes }),
	perPendingSet("pushd.scheduled.lateness", "s", "Whole seconds for which the next pending event has been due, by partition.", func(s broker.ScheduledStats) int { return int(s.Lateness.Seconds()) }),

	perApp("pushd.pusher.connections", "{connection}", "Open Pusher connections, by app.", false, func(s pusher.Stats) uint64 { return s.Connections }),
	perApp("pushd.pusher.subscriptions", "{subscription}", "Subscriptions to Pusher channels, by app.", false, func(s pusher.Stats) uint64 { return s.Subscriptions }),
	perApp("pushd.pusher.triggered", "{event}", "Events triggered through the Pusher HTTP API, once per channel, by app.", true, func(s pusher.Stats) uint64 { return s.Triggered }),
	perApp("pushd.pusher.client_events", "{event}", "Pusher client events accepted, by app.", true, func(s pusher.Stats) uint64 { return s.ClientEvents }),
	perApp("pushd.pusher.errors", "{error}", "Pusher requests, connections and messages that were rejected or failed, by app.", true, func(s pusher.Stats) uint64 { return s.Errors }),

	gauge("pushd.webhook.endpoints", "{endpoint}", "Registered webhooks.", func(r *Reading) int { return r.Webhook.Endpoints }),
	gauge("pushd.webhook.endpoint.owned", "{endpoint}", "Webhooks that have an owner.", func(r *Reading) int { return r.Webhook.Owned }),
	gauge("pushd.webhook.endpoint.failing", "{endpoint}", "Webhooks whose last request from this node failed.", func(r *Reading) int { return r.Webhook.Failing }),
	gauge("pushd.webhook.endpoint.suspended", "{endpoint}", "Webhooks whose circuit breaker is open; they receive only probes.", func(r *Reading) int { return r.Webhook.Suspended }),
	gauge("pushd.webhook.in_flight", "{request}", "Webhook requests in flight.", func(r *Reading) int { return r.Webhook.InFlight }),
	gauge("pushd.webhook.queue", "{event}", "Events queued for webhook delivery or retry.", func(r *Reading) int { return r.Webhook.Pending }),
	gauge("pushd.webhook.backlog", "{event}", "Undelivered events of all webhooks, including paused and disabled ones, in partitions that this node leads.", func(r *Reading) int64 { return int64(r.WebhookLag.Events) }),
	gauge("pushd.webhook.oldest_age", "s", "Age of the oldest undelivered event of any webhook, in partitions that this node leads.", func(r *Reading) float64 { return float64(r.WebhookLag.OldestMS) / 1000 }),
	counter("pushd.webhook.attempts", "{request}", "Webhook delivery attempts.", func(r *Reading) uint64 { return r.Webhook.Attempts }),
	counter("pushd.webhook.delivered", "{request}", "Webhook attempts with a 2xx response.", func(r *Reading) uint64 { return r.Webhook.Delivered }),
	counter("pushd.webhook.failures", "{request}", "Failed webhook attempts.", func(r *Reading) uint64 { return r.Webhook.Failed }),
	counter("pushd.webhook.dead_letters", "{event}", "Events that were dead-lettered.", func(r *Reading) uint64 { return r.Webhook.Dead }),
	counter("pushd.webhook.gaps", "{gap}", "Ranges of events that retention removed before webhook delivery.", func(r *Reading) uint64 { return r.Webhook.Gaps }),
	counter("pushd.webhook.progress_entries", "{entry}", "Log entries that replicated the webhooks' progress.", func(r *Reading) uint64 { return r.Webhook.ProgressEntries }),

	gauge("pushd.consumer.leases", "{event}", "Events that workers have leased from partitions that this node leads.", func(r *Reading) int { return r.Webhook.Consumers.Leases }),
	gauge("pushd.consumer.queue", "{event}", "Events that consumers have not finished, in partitions that this node leads.", func(r *Reading) int { return r.Webhook.Consumers.Lag }),
	gauge("pushd.consumer.near_retention", "{consumer}", "Consumers whose backlog approaches a limit of its topic's retention.", func(r *Reading) int { return r.Webhook.Consumers.NearRetention }),
	gauge("pushd.consumer.at_limit", "{consumer}", "Consumers whose new events wait at the limit of leases or retries.", func(r *Reading) int { return r.Webhook.Consumers.AtLimit }),
	gauge("pushd.consumer.waiting_pulls", "{request}", "Pulls that wait for events on this node.", func(r *Reading) int { return r.Webhook.Consumers.WaitingPulls }),
	counter("pushd.consumer.acks", "{event}", "Events that workers acknowledged.", func(r *Reading) uint64 { return r.Webhook.Consumers.Acks }),
	counter("pushd.consumer.failures", "{event}", "Nacks and expired leases.", func(r *Reading) uint64 { return r.Webhook.Consumers.Failures }),
	counter("pushd.consumer.expired_leases", "{event}", "Leases that expired.", func(r *Reading) uint64 { return r.Webhook.Consumers.Expired }),
	counter("pushd.consumer.dead_letters", "{event}", "Events that consumers dead-lettered.", func(r *Reading) uint64 { return r.Webhook.Consumers.Dead }),
	counter("pushd.consumer.gaps", "{gap}", "Ranges of events that were removed before a worker got them.", func(r *Reading) uint64 { return r.Webhook.Consumers.Gaps }),
	perConsumer("pushd.consumer.backlog", "{event}", "Events that a consumer has not finished, in partitions that this node leads.", false, func(f dispatch.ConsumerFigures) uint64 { return f.Backlog }),
	perConsumer("pushd.consumer.leased", "{event}", "Events that a consumer's workers have leased from partitions that this node leads.", false, func(f dispatch.ConsumerFigures) uint64 { return uint64(f.Leases) }),
	perConsumer("pushd.consumer.oldest_age", "s", "Age of a consumer's oldest unfinished event, in partitions that this node leads.", false, func(f dispatch.ConsumerFigures) uint64 { return uint64(f.Oldest.Seconds()) }),
	perConsumer("pushd.consumer.dead_lettered", "{event}", "Events of a consumer that this node dead-lettered.", true, func(f dispatch.ConsumerFigures) uint64 { return f.Dead }),
}

func (d *instrument) make(m metric.Meter) (metric.Float64Observable, error) {
	if d.counter {
		return m.Float64ObservableCounter(d.name, metric.WithUnit(d.unit), metric.WithDescription(d.help))
	}
	return m.Float64ObservableGauge(d.name, metric.WithUnit(d.unit), metric.WithDescription(d.help))
}

func (d *instrument) observe(r *Reading, as metric.Float64Observable, o metric.Observer) {
	if d.each != nil {
		d.each(r, func(n uint64, labels ...attribute.KeyValue) {
			o.ObserveFloat64(as, float64(n), metric.WithAttributes(labels...))
		})
		return
	}
	if d.by == nil {
		o.ObserveFloat64(as, d.value(r))
		return
	}
	for value, n := range d.by(r) {
		o.ObserveFloat64(as, float64(n), metric.WithAttributes(attribute.String(d.label, value)))
	}
}
