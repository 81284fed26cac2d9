package wire

import (
	"reflect"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestACursorOfEveryVersionOpens(t *testing.T) {
	var second MarkSet
	second.Add(1)
	marks := []Mark{{Fingerprint: 1, Offset: 7}, {Fingerprint: 0x0123456789ab}}
	started := []PartitionCursor{{Position: 5, Began: 9, Since: 1 << 40, Last: 3}}
	removed := []RemovedMark{{Fingerprint: 2, Position: 8, Patterns: second}, {Fingerprint: 3, Position: 8, Patterns: second, Began: 9, Since: 4}}
	for name, c := range map[string]struct {
		plain, withOrigin string
		want              Cursor
	}{
		"version 1": {
			"AQIBAAAAAAAHq4lnRSMBAAMABQEACQIDwIQ9AMREGmFWXQ", "QZuQrgIBAAAAAAAHq4lnRSMBAAMABQEACQIDwIQ9AGxEaslb9w",
			Cursor{Marks: marks, Partitions: []PartitionCursor{{Position: 5, Marks: 1}, {Position: 9, Marks: 2}, {Partition: 3, Position: 1_000_000}}},
		},
		"version 1 with a set, at the positions 5 and 9 of one partition": {
			"Af8FAAAAAAAAgAMABQAACQABAgA7iCbl1U4", "QZuQrv8FAAAAAAAAgAMABQAACQABAgB0D3TiUek",
			Cursor{Set: 1<<63 + 5, Partitions: []PartitionCursor{{Position: 5}, {Partition: 1, Position: 2}}},
		},
		"version 2": {
			"AgIBAAAAAAAHq4lnRSMBAAEABQAJgICAgIAgA07HsqIf7g", "QpuQrgIBAAAAAAAHq4lnRSMBAAEABQAJgICAgIAgAwTjhZ4rMQ",
			Cursor{Marks: marks, Partitions: started},
		},
		"version 3": {
			"AwIBAAAAAAAHq4lnRSMBAICAgICAgICAELVYK1OpDQ", "Q5uQrgIBAAAAAAAHq4lnRSMBAICAgICAgICAEJIs9dmk5Q",
			Cursor{Marks: marks, At: 1 << 60},
		},
		"version 4": {
			"BAIBAAAAAAAHq4lnRSMBAAEBAAABBYoEgICAgIBAA4AIAgAIAQGBCAMACAEBCQQJyBdBlWw", "RJuQrgIBAAAAAAAHq4lnRSMBAAEBAAABBYoEgICAgIBAA4AIAgAIAQGBCAMACAEBCQTnxj5Nd9c",
			Cursor{Wide: true, Marks: marks, Partitions: started, Exempt: second, Removed: removed},
		},
		"version 4 with a time": {
			"BAIBAAAAAAAHq4lnRSMBAACAgICAgICAgBADICOcrGGY", "RJuQrgIBAAAAAAAHq4lnRSMBAACAgICAgICAgBADwJU7gzrx",
			Cursor{Wide: true, Marks: marks, At: 1 << 60, Last: 3},
		},
		"version 5": {
			"BQTAwRVAQBAE0ard8Yw4JOIiFmm0I6lI0h8CsH7Pde6i4PJWkuSY6UHr3ZPWrf4AAAD__2BkxMhUvQ", "RZuQrgTAwRVAQBAE0ard8Yw4JOIiFmm0I6lI0h8CsH7Pde6i4PJWkuSY6UHr3ZPWrf4AAAD__5I9DanvfQ",
			Cursor{Wide: true, Packed: true, Marks: marks, Partitions: started, Exempt: second, Removed: removed},
		},
	} {
		for text, salt := range map[string]Salt{c.plain: NewSalt("42"), c.withOrigin: NewSalt("42").WithOrigin()} {
			if got, err := ParseCursor(text, salt); err != nil || !reflect.DeepEqual(got, c.want) {
				t.Errorf("%s, %s: got %+v, %v, want %+v", name, text, got, err, c.want)
			}
		}
	}
}

func TestABackupOfEveryVersionOpens(t *testing.T) {
	type frame struct {
		bytes string
		want  SnapshotPart
	}
	const headJSON = `{"cluster_id":"c","taken":"1970-01-01T00:00:01Z","partitions":8,"policies":[{"pattern":"a","max_events":1`
	at, topics := time.Unix(1, 0).UTC(), []string{"a"}
	headWith := func(whenFull string) SnapshotPart {
		return SnapshotPart{Head: &SnapshotHead{ClusterID: "c", Taken: at, Partitions: 8, Policies: []protocol.Policy{{Pattern: "a", MaxEvents: 1, WhenFull: whenFull}}}}
	}
	var (
		head          = frame{"m\x00\x00\x00\xe7\x90\x92a\x01" + headJSON + `}]}`, headWith("")}
		rejectingHead = frame{"\x82\x00\x00\x00\xd0!\xb8\xa7\x01" + headJSON + `,"when_full":"reject"}]}`, headWith("reject")}
		event         = frame{
			"\x13\x00\x00\x00\xce:\x7f\x13\x02\x01a\a\x03\x01x\x05\x00\x00\x00\apayload",
			SnapshotPart{Event: &protocol.Event{Topic: "a", Offset: 7, Epoch: 3, ID: "x", Time: 5, Data: []byte("payload")}},
		}
		extended = frame{
			"\x18\x00\x00\x00\xd8\xcd\\\xcb\x02\x01a\a\x03\x01x\x05\x00\x00@\x01\x03ann\apayload",
			SnapshotPart{Event: &protocol.Event{Topic: "a", Offset: 7, Epoch: 3, ID: "x", Time: 5, Sender: "ann", End: true, Data: []byte("payload")}},
		}
		revocation = frame{
			"\x2e\x00\x00\x00\x81\x12\xb7\xfe\x04" + `{"sub":"ann","before":"1970-01-01T00:00:01Z"}`,
			SnapshotPart{Revocation: &protocol.Revocation{Subject: "ann", Before: at}},
		}
		webhook = frame{
			"\x82\x00\x00\x00\x92\x13\x99v\x05" + `{"id":"wh_1","created":"1970-01-01T00:00:01Z","spec":{"url":"https://a.example/","topics":["a"]},"verified":false,"paused":false}`,
			SnapshotPart{Webhook: &protocol.WebhookBackup{ID: "wh_1", Created: at, Spec: protocol.WebhookSpec{URL: "https://a.example/", Topics: topics}}},
		}
		consumer = frame{
			"I\x00\x00\x00,Z\xc2f\x06" + `{"name":"jobs","created":"1970-01-01T00:00:01Z","spec":{"topics":["a"]}}`,
			SnapshotPart{Consumer: &protocol.ConsumerBackup{Name: "jobs", Created: at, Spec: protocol.ConsumerSpec{Topics: topics}}},
		}
		end = frame{"\r\x00\x00\x00\xc6\xe6<[\x03" + `{"events":1}`, SnapshotPart{End: &SnapshotEnd{Events: 1}}}
	)
	for version, frames := range map[byte][]frame{
		1:  {head, event, end},
		2:  {head, revocation, extended, webhook, end},
		4:  {head, event, consumer, end},
		8:  {rejectingHead, event, end},
		16: {rejectingHead, revocation, extended, webhook, consumer, end}, // pending events have a test of their own
	} {
		file := append([]byte("pushdsnp"), version, 0, 0, 0)
		var want []SnapshotPart
		for _, f := range frames {
			file, want = append(file, f.bytes...), append(want, f.want)
		}
		if got, err := parts(file); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("version %d: got %+v, %v, want %+v", version, got, err, want)
		}
	}
}
