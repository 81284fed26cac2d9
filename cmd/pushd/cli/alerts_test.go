//go:build ci

package cli

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/tool"
)

// healthy is the metrics of a node that is well, as promtool writes samples: one each half minute, for half an hour.
var healthy = map[string]string{
	"up": "1x60", "pushd_ready": "1x60", "pushd_partitions": "3x60", "pushd_partition_leaderless": "0x60", "pushd_partition_under_replicated": "0x60",
	"pushd_replica_lag_seconds": "0x60", "pushd_replica_missing_events": "0x60", "pushd_leader_changes_total": "8x60", "pushd_certificate_remaining_seconds": "8e6x60",
	"pushd_memory_full": "0x59 1", "pushd_state_memory_bytes": "7e7x60", "pushd_state_memory_limit_bytes": "1e8x60", "pushd_deduplication_window_seconds": "600x60",
	"pushd_catalog_leaderless": "0x59 1", "pushd_webhook_oldest_age_seconds": "60x60",
	"pushd_disk_stalled": "0x59 1", "pushd_disk_free_bytes": "9e10x60", "pushd_disk_min_free_bytes": "2e9x60", "process_open_fds": "100x60", "process_max_fds": "1e6x60",
	`pushd_damage_found_total{kind="record"}`: "0x60", `pushd_damage_repaired_total{kind="record"}`: "0x60",
	`pushd_limit_reached_total{limit="readers"}`: "0x60", "pushd_webhook_dead_letters_total": "0x60",
	`pushd_admission_refused_total{reason="timeout"}`: "0x54 9000 20000x5", // a reconnect storm that ends
	"pushd_consumer_near_retention":                   "0x60", "pushd_consumer_dead_letters_total": "0x60", `pushd_consumer_oldest_age_seconds{consumer="mail"}`: "60x60",
	`pushd_source_requests_total{source="github",result="stored"}`: "0+5x60", `pushd_source_requests_total{source="github",result="duplicate"}`: "0+1x60",
	`pushd_webpush_attempts_total{service="googleapis.com",result="delivered"}`: "0+100x60", `pushd_webpush_attempts_total{service="googleapis.com",result="failed"}`: "0+5x60",
	`pushd_scheduled_size_bytes{partition="0"}`: "5e7x60", `pushd_scheduled_limit_bytes{partition="0"}`: "67108864x60", `pushd_scheduled_lateness_seconds{partition="0"}`: "5x60",
	`pushd_publish_duration_seconds_bucket{le="0.5"}`: "0+100x60", `pushd_publish_duration_seconds_bucket{le="5"}`: "0+100x60", `pushd_publish_duration_seconds_bucket{le="+Inf"}`: "0+100x60",
	`pushd_log_sync_duration_seconds_bucket{le="0.25"}`: "0+100x60", `pushd_log_sync_duration_seconds_bucket{le="5"}`: "0+100x60", `pushd_log_sync_duration_seconds_bucket{le="+Inf"}`: "0+100x60",
}

// faults are what differs while an alert has to fire, and which others fire with it.
var faults = map[string]struct {
	metrics map[string]string
	also    []string
}{
	"PushdMostNodesDown":          {map[string]string{"up": "1 0x60", "pushd_ready": "1 stale"}, []string{"PushdNodeDown"}},
	"PushdPartitionWithoutLeader": {map[string]string{"pushd_partition_leaderless": "3x60"}, nil},
	"PushdDiskFull":               {map[string]string{"pushd_disk_free_bytes": "1e9x60"}, []string{"PushdDiskNearlyFull"}},
	"PushdDiskStalled":            {map[string]string{"pushd_disk_stalled": "1x60"}, nil},
	"PushdDamageNotRepaired":      {map[string]string{`pushd_damage_found_total{kind="record"}`: "1x60"}, nil},
	"PushdNodeDown":               {map[string]string{"up": "0x60"}, nil},
	"PushdNodeNotReady":           {map[string]string{"pushd_ready": "0x60"}, []string{"PushdMostNodesDown"}},
	"PushdCatalogWithoutLeader":   {map[string]string{"pushd_catalog_leaderless": "1x60"}, nil},
	"PushdPeerUnreachable":        {map[string]string{`pushd_peer_unreachable{peer="n2"}`: "1x60"}, nil},
	"PushdWebhookStalled":         {map[string]string{"pushd_webhook_oldest_age_seconds": "0+30x60"}, nil},
	"PushdUnderReplicated":        {map[string]string{"pushd_partition_under_replicated": "2x60"}, nil},
	"PushdReplicaMissingEvents":   {map[string]string{"pushd_replica_missing_events": "5x60"}, nil},
	"PushdReplicaLags":            {map[string]string{"pushd_replica_lag_seconds": "60x60"}, nil},
	"PushdLeadersChangeOften":     {map[string]string{"pushd_leader_changes_total": "0+4x60"}, nil},
	"PushdPublishSlow":            {map[string]string{`pushd_publish_duration_seconds_bucket{le="0.5"}`: "0+90x60"}, nil},
	"PushdDiskSlow":               {map[string]string{`pushd_log_sync_duration_seconds_bucket{le="0.25"}`: "0+90x60"}, nil},
	"PushdDiskNearlyFull":         {map[string]string{"pushd_disk_free_bytes": "3e9x60"}, nil},
	"PushdCertificateExpires":     {map[string]string{"pushd_certificate_remaining_seconds": "6e5x200", "pushd_ready": "1x200"}, nil},
	"PushdDamageFound":            {map[string]string{`pushd_damage_found_total{kind="record"}`: "0x50 1x10", `pushd_damage_repaired_total{kind="record"}`: "0x51 1x9"}, nil},
	"PushdClientsRefused":         {map[string]string{`pushd_limit_reached_total{limit="readers"}`: "0+5x60"}, nil},
	"PushdAdmissionOverloaded":    {map[string]string{`pushd_admission_refused_total{reason="timeout"}`: "0+500x60"}, nil},
	"PushdFilesRunOut":            {map[string]string{"process_open_fds": "950000x60"}, nil},
	"PushdErasureOverdue":         {map[string]string{"pushd_erasure_oldest_seconds": "3000+60x60"}, nil},
	"PushdWebhookEventsGivenUp":   {map[string]string{"pushd_webhook_dead_letters_total": "0x50 3x10"}, nil},
	"PushdConsumerNearRetention":  {map[string]string{"pushd_consumer_near_retention": "0x50 1x10"}, nil},
	"PushdConsumerStalled":        {map[string]string{`pushd_consumer_oldest_age_seconds{consumer="mail"}`: "0+30x60"}, nil},
	"PushdConsumerDeadLetters":    {map[string]string{"pushd_consumer_dead_letters_total": "0x50 3x10"}, nil},
	"PushdScheduleNearlyFull":     {map[string]string{`pushd_scheduled_size_bytes{partition="0"}`: "5.1e7x60"}, nil},
	"PushdScheduledEventsLate":    {map[string]string{`pushd_scheduled_lateness_seconds{partition="0"}`: "0x58 30 60"}, nil},
	"PushdWebPushFails":           {map[string]string{`pushd_webpush_attempts_total{service="googleapis.com",result="refused"}`: "0+50x60"}, nil},
	"PushdSourceRejectsWebhooks":  {map[string]string{`pushd_source_requests_total{source="github",result="bad_signature"}`: "0x50 1x10"}, nil},

	"PushdMemoryFull":               {map[string]string{"pushd_memory_full": "1x60", "pushd_state_memory_bytes": "1e8x60"}, nil},
	"PushdMemoryNearlyFull":         {map[string]string{"pushd_memory_full": "0x60", "pushd_state_memory_bytes": "9e7x60"}, nil},
	"PushdDeduplicationWindowShort": {map[string]string{"pushd_deduplication_window_seconds": "150x60"}, nil},
}

func TestEachAlertFiresAtItsFaultAndNoOther(t *testing.T) {
	promtool := tool.Find(t, "promtool")
	rules := generatedFile(t, "rules.yaml", "prometheus")
	type object map[string]any
	sample := regexp.MustCompile(`^([a-z_]+)(?:\{(.*)\})?$`)
	test := func(metrics map[string]string, at string, firing ...string) object {
		series, samples := []object{}, []object{}
		for name, values := range metrics {
			parts := sample.FindStringSubmatch(name)
			series = append(series, object{"series": parts[1] + `{job="pushd",instance="n1:7340",` + parts[2] + "}", "values": values})
		}
		for _, alert := range firing {
			samples = append(samples, object{"labels": `{alertname="` + alert + `"}`, "value": 1})
		}
		return object{"interval": "30s", "input_series": series, "promql_expr_test": []object{{"expr": `count by (alertname) (ALERTS{alertstate="firing"})`, "eval_time": at, "exp_samples": samples}}}
	}
	tests := []object{test(healthy, "30m")}
	for alert, fault := range faults {
		metrics := maps.Clone(healthy)
		maps.Copy(metrics, fault.metrics)
		at := "30m"
		if alert == "PushdCertificateExpires" { // it waits for an hour
			metrics, at = fault.metrics, "90m"
		}
		tests = append(tests, test(metrics, at, append([]string{alert}, fault.also...)...))
	}
	text, err := json.Marshal(object{"rule_files": []string{rules}, "evaluation_interval": "30s", "tests": tests})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "tests.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	wantAccepted(t, promtool, "test", "rules", file)
	source, err := os.ReadFile(rules)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, m := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(string(source), -1) {
		names = append(names, m[1])
	}
	slices.Sort(names)
	if tested := slices.Sorted(maps.Keys(faults)); !slices.Equal(names, tested) {
		t.Errorf("the rules have the alerts %v, the test %v", names, tested)
	}
}
