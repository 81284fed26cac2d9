package webpush

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// maxTopicBytes is the longest topic whose name fits behind the prefix.
const maxTopicBytes = protocol.MaxTopicBytes - len(protocol.WebPushDevicesPrefix)

// device is a registration as it is stored. Later releases must read these fields.
type device struct {
	protocol.Device
	protocol.PushSubscription
}

// storedDevices is the payload of an event in a topic of devices.
type storedDevices struct {
	Devices []device `json:"devices"` // the least recently registered first
}

func deviceID(endpoint string) string {
	sum := sha256.Sum256([]byte(endpoint))
	return "dev_" + hex.EncodeToString(sum[:10])
}

// wants reports whether a device gets an event that was stored at a time.
func (d *device) wants(stored time.Time) bool { return !stored.Before(d.Created.Add(-createdSlack)) }

func indexOf(list []device, id string) int {
	return slices.IndexFunc(list, func(d device) bool { return d.ID == id })
}

// canHaveDevices is false for a topic whose name cannot follow the prefix.
func canHaveDevices(topic string) bool {
	return len(topic) <= maxTopicBytes && !protocol.IsSystemTopic(topic)
}

// deviceStore keeps the devices of each topic in the log.
type deviceStore struct{ broker *broker.Broker }

// version is the list of a topic's devices, with the event that holds it. The zero value has neither.
type version struct {
	devices       []device
	epoch, offset uint64
}

// list returns a topic's devices, with every change that was acknowledged before the call.
func (s deviceStore) list(ctx context.Context, topic string) ([]device, error) {
	var v version
	err := persist(ctx, func() (err error) {
		v, err = s.read(ctx, topic)
		return err
	})
	return v.devices, err
}

func (s deviceStore) read(ctx context.Context, topic string) (v version, err error) {
	if !canHaveDevices(topic) {
		return v, nil
	}
	selectors, err := protocol.ParseSelectors([]string{protocol.WebPushDevicesPrefix + topic})
	if err != nil {
		return v, err
	}
	reader, err := s.broker.Subscribe(selectors, wire.Start{Kind: wire.StartLast, N: 1}, broker.SubscribeOptions{Deletions: true})
	if err != nil {
		return v, err
	}
	defer reader.Close()
	page, err := reader.Poll(ctx, protocol.DefaultPageEvents)
	if err != nil {
		return v, err
	}
	if err := broker.RequireCurrent(ctx, page.UpToDate, "devices"); err != nil { // an empty page is not an empty list
		return v, err
	}
	if len(page.Items) == 0 || page.Items[len(page.Items)-1].Event == nil { // or a gap: the topic has just been deleted
		return v, nil
	}
	last := page.Items[len(page.Items)-1].Event
	var stored storedDevices
	if json.Unmarshal(last.Data, &stored) != nil { // the error could quote an endpoint
		return v, fmt.Errorf("event %d of %s is not a list of devices; 'pushctl devices rm --all %s' erases it", last.Offset, last.Topic, topic)
	}
	return version{stored.Devices, last.Epoch, last.Offset}, nil
}

// change replaces a topic's devices by the result of edit, unless that is the same list. edit gets a copy, and is called
// again after a concurrent change or a write whose outcome is unknown.
func (s deviceStore) change(ctx context.Context, topic string, edit func([]device) []device) error {
	var erased []device
	return persist(ctx, func() error {
		before, err := s.read(ctx, topic)
		if err != nil {
			return err
		}
		after := edit(slices.DeleteFunc(slices.Clone(before.devices), func(d device) bool { return slices.Contains(erased, d) }))
		if slices.Equal(after, before.devices) {
			return nil
		}
		done, err := s.write(ctx, topic, after, before.offset)
		switch code := protocol.CodeOf(err); {
		case code == protocol.OffsetMismatch:
			return errContended(topic)
		case code == protocol.OutcomeUnknown, code == protocol.StoreTimeout:
			return code.Errorf("no quorum confirmed the change of the devices of %s in time; it is safe to repeat the request", topic)
		case err == nil && before.offset != 0 && done.Epoch != before.epoch:
			// All devices were erased since the read, and the new topic has reached the same offset. Remove them again.
			erased = before.devices
			return errContended(topic)
		}
		return err
	})
}

func errContended(topic string) error {
	return protocol.Overloaded.Errorf("other requests keep changing the devices of %s; retry", topic)
}

func (s deviceStore) write(ctx context.Context, topic string, list []device, last uint64) (protocol.Published, error) {
	data, err := json.Marshal(storedDevices{list})
	if err != nil {
		return protocol.Published{}, err
	}
	event := protocol.Event{Topic: protocol.WebPushDevicesPrefix + topic, ContentType: "application/json", Data: data}
	return s.broker.Publish(ctx, &protocol.Publish{Event: event, IfMatch: &last})
}

// register makes a device the most recently registered one. A known one keeps the time of its first registration.
func (s deviceStore) register(ctx context.Context, topic string, d device) (stored protocol.Device, created bool, err error) {
	err = s.change(ctx, topic, func(list []device) []device {
		next := d
		if i := indexOf(list, d.ID); i >= 0 {
			next.Created = list[i].Created
			list = slices.Delete(list, i, i+1)
		}
		stored, list = next.Device, append(list, next)
		return list[max(0, len(list)-maxDevices):]
	})
	return stored, stored.Created.Equal(d.Created), err
}

// remove succeeds if the device is absent.
func (s deviceStore) remove(ctx context.Context, topic, id string) error {
	return s.change(ctx, topic, func(list []device) []device {
		return slices.DeleteFunc(list, func(d device) bool { return d.ID == id })
	})
}

// erase removes all devices of a topic, with the topic that stores them.
func (s deviceStore) erase(ctx context.Context, topic string) error {
	if !canHaveDevices(topic) {
		return nil
	}
	return persist(ctx, func() error {
		if err := s.broker.DeleteTopic(ctx, protocol.WebPushDevicesPrefix+topic); protocol.CodeOf(err) != protocol.NoSuchTopic {
			return err
		}
		return nil
	})
}
