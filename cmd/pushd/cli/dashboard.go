package cli

import (
	"encoding/json"
	"strings"
)

// panel is one graph of the dashboard.
type panel struct {
	title string
	unit  string // Grafana's name
	lines []line
}

// line is a PromQL expression, in which SEL stands for the chosen nodes, and what its series are called.
type line struct{ expr, legend string }

// dashboardRows are the dashboard, from what matters most to details.
var dashboardRows = []struct {
	title  string
	panels []panel
}{
	{"Cluster", []panel{
		{"Ready nodes", "short", []line{{`sum(pushd_ready{SEL})`, "ready"}, {`max by (state) (pushd_cluster_nodes{SEL})`, "{{state}}"}}},
		{"Unhealthy partitions", "short", []line{{`max(pushd_partition_leaderless{SEL})`, "without leader"}, {`sum(pushd_partition_under_replicated{SEL})`, "under-replicated"}}},
		{"Catalog without leader", "short", []line{{`min(pushd_catalog_leaderless{SEL})`, "without leader"}}},
		{"Unreachable peer ports", "short", []line{{`sum by (peer) (pushd_peer_unreachable{SEL})`, "callers of {{peer}}"}}},
		{"Partitions led", "short", []line{{`pushd_partition_led{SEL}`, "{{instance}}"}}},
		{"Replica lag", "s", []line{{`pushd_replica_lag_seconds{SEL}`, "{{instance}}"}}},
		{"Leader changes", "short", []line{{`increase(pushd_leader_changes_total{SEL}[5m])`, "{{instance}}"}}},
		{"Data corruption", "short", []line{{`sum by (instance, kind) (pushd_damage_found_total{SEL})`, "found on {{instance}}: {{kind}}"}, {`sum by (instance, kind) (pushd_damage_repaired_total{SEL})`, "repaired on {{instance}}: {{kind}}"}}},
	}},
	{"Events", []panel{
		{"Published", "ops", []line{{`sum by (instance) (rate(pushd_event_published_total{SEL}[1m]))`, "{{instance}}"}}},
		{"Delivered", "ops", []line{{`sum by (encoding) (rate(pushd_event_delivered_total{SEL}[1m]))`, "{{encoding}}"}}},
		{"Publish latency", "s", quantiles("pushd_publish_duration_seconds")},
		{"Queued publishes", "short", []line{{`pushd_publish_queue{SEL}`, "{{instance}}"}}},
		{"Topics", "short", []line{{`pushd_replica_topics{SEL}`, "{{instance}}"}}},
		{"Scheduled events", "short", []line{{`max by (partition) (pushd_scheduled_events{SEL})`, "partition {{partition}}"}}},
		{"Lateness of scheduled events", "s", []line{{`min by (partition) (pushd_scheduled_lateness_seconds{SEL})`, "partition {{partition}}"}}},
	}},
	{"Clients", []panel{
		{"Connections", "short", []line{{`pushd_connections{SEL}`, "{{instance}}"}}},
		{"Subscribers", "short", []line{{`pushd_readers{SEL}`, "{{instance}}"}}},
		{"New connections", "ops", []line{{`rate(pushd_connection_accepted_total{SEL}[1m])`, "{{instance}}"}}},
		{"Rejected requests", "ops", []line{{`sum by (code) (rate(pushd_refusals_total{SEL}[1m]))`, "{{code}}"}, {`sum by (limit) (rate(pushd_limit_reached_total{SEL}[1m])) > 0`, "limit: {{limit}}"}}},
		{"Clients waiting for admission", "short", []line{{`pushd_admission_waiting{SEL}`, "{{instance}}"}}},
		{"Clients not admitted", "ops", []line{{`sum by (reason) (rate(pushd_admission_refused_total{SEL}[1m]))`, "{{reason}}"}}},
		{"Slow subscribers", "ops", []line{{`rate(pushd_reader_stalls_total{SEL}[1m])`, "{{instance}}"}}},
		{"Presence members", "short", []line{{`pushd_presence_members{SEL}`, "{{instance}}"}}},
	}},
	{"Webhooks", []panel{
		{"Requests", "ops", []line{{`sum(rate(pushd_webhook_delivered_total{SEL}[1m]))`, "delivered"}, {`sum(rate(pushd_webhook_failures_total{SEL}[1m]))`, "failed"}}},
		{"Response time", "s", quantiles("pushd_webhook_attempt_duration_seconds")},
		{"Undelivered events", "short", []line{{`sum(pushd_webhook_backlog{SEL})`, "all webhooks"}}},
		{"Oldest undelivered event", "s", []line{{`max(pushd_webhook_oldest_age_seconds{SEL})`, "all webhooks"}}},
		{"Queued events", "short", []line{{`pushd_webhook_queue{SEL}`, "{{instance}}"}}},
		{"Failing endpoints", "short", []line{{`max(pushd_webhook_endpoint_failing{SEL})`, "failing"}, {`max(pushd_webhook_endpoint_suspended{SEL})`, "suspended"}}},
	}},
	{"Consumers and inbound webhooks", []panel{
		{"Settled events", "ops", []line{
			{`sum(rate(pushd_consumer_acks_total{SEL}[1m]))`, "acknowledged"},
			{`sum(rate(pushd_consumer_failures_total{SEL}[1m]))`, "failed"},
			{`sum(rate(pushd_consumer_dead_letters_total{SEL}[1m]))`, "dead-lettered"},
		}},
		{"Backlog", "short", []line{{`topk(20, sum by (consumer) (pushd_consumer_backlog{SEL}))`, "{{consumer}}"}}},
		{"Oldest unfinished event", "s", []line{{`topk(20, max by (consumer) (pushd_consumer_oldest_age_seconds{SEL}))`, "{{consumer}}"}}},
		{"Leases", "short", []line{{`pushd_consumer_leases{SEL}`, "{{instance}}"}}},
		{"Consumers near retention", "short", []line{{`max(pushd_consumer_near_retention{SEL})`, "consumers"}}},
		{"Inbound webhooks", "ops", []line{{`sum by (source, result) (rate(pushd_source_requests_total{SEL}[1m]))`, "{{source}} {{result}}"}}},
		{"Web Push", "ops", []line{{`sum by (service, result) (rate(pushd_webpush_attempts_total{SEL}[1m])) > 0`, "{{service}} {{result}}"}}},
	}},
	{"Machines", []panel{
		{"CPU", "percentunit", []line{{`rate(process_cpu_seconds_total{SEL}[1m])`, "{{instance}}"}}},
		{"Memory", "bytes", []line{{`process_resident_memory_bytes{SEL}`, "{{instance}}"}}},
		{"Disk free", "bytes", []line{{`pushd_disk_free_bytes{SEL}`, "{{instance}}"}, {`max(pushd_disk_min_free_bytes{SEL})`, "minimum free space"}}},
		{"Log sync latency", "s", quantiles("pushd_log_sync_duration_seconds")},
		{"Goroutines", "short", []line{{`go_goroutines{SEL}`, "{{instance}}"}}},
		{"Open files", "short", []line{{`process_open_fds{SEL}`, "{{instance}}"}}},
	}},
}

func quantiles(histogram string) []line {
	of := func(q string) string {
		return "histogram_quantile(" + q + ", sum by (le) (rate(" + histogram + "_bucket{SEL}[5m])))"
	}
	return []line{{of("0.5"), "p50"}, {of("0.99"), "p99"}}
}

// grafanaDashboard returns the dashboard as Grafana imports it.
func grafanaDashboard(site) ([]byte, error) {
	type object map[string]any
	source := object{"type": "prometheus", "uid": "${source}"}
	var panels []object
	y := 0
	for _, row := range dashboardRows {
		panels = append(panels, object{"id": len(panels) + 1, "type": "row", "title": row.title, "collapsed": false, "gridPos": object{"x": 0, "y": y, "w": 24, "h": 1}, "panels": []object{}})
		y++
		for i, p := range row.panels {
			var targets []object
			for n, l := range p.lines {
				targets = append(targets, object{
					"refId": string(rune('A' + n)), "datasource": source, "legendFormat": l.legend,
					"expr": strings.ReplaceAll(l.expr, "SEL", `job="$job", instance=~"$node"`),
				})
			}
			panels = append(panels, object{
				"id": len(panels) + 1, "type": "timeseries", "title": p.title, "datasource": source, "targets": targets,
				"gridPos":     object{"x": i % 3 * 8, "y": y + i/3*7, "w": 8, "h": 7},
				"fieldConfig": object{"defaults": object{"unit": p.unit, "min": 0}, "overrides": []object{}},
			})
		}
		y += (len(row.panels) + 2) / 3 * 7
	}
	query := func(name, label, of string, several bool) object {
		return object{"name": name, "label": label, "type": "query", "datasource": source, "query": of, "refresh": 2, "multi": several, "includeAll": several, "current": object{}}
	}
	text, err := json.MarshalIndent(object{
		"uid": "pushd", "title": "pushd", "tags": []string{"pushd"}, "schemaVersion": 39, "editable": true, "refresh": "30s",
		"time": object{"from": "now-3h", "to": "now"}, "panels": panels,
		"templating": object{"list": []object{
			{"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus", "current": object{}},
			query("job", "Job", "label_values(pushd_ready, job)", false),
			query("node", "Nodes", `label_values(pushd_ready{job="$job"}, instance)`, true),
		}},
	}, "", "  ")
	return append(text, '\n'), err
}
