package cluster

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/pushd/pushd/protocol/wire"
)

// eventQueue collects events from memberlist's callbacks. These run under
// memberlist's locks, so they only copy.
type eventQueue struct {
	mu    sync.Mutex // guards list
	list  []event
	ready chan struct{} // capacity 1
}

// event is a copy of what a callback was told.
type event struct {
	what eventKind
	node Node
}

type eventKind byte

const (
	eventUp        eventKind = iota // joined or changed
	eventGone                       // died or left
	eventRelayed                    // another member says that this one is gone
	eventForeign                    // turned out to be of another cluster
	eventConflict                   // this node's id at another address
	eventNamesake                   // an edge node that had this one's name is not known to be gone
	eventCalled                     // the node at this address takes this one for another, or for its own
	eventUninvited                  // has a cluster id that this empty node has not got from a seed
	eventResponded                  // a state exchange with this address succeeded; follows the events of that exchange
)

func (q *eventQueue) push(e event) {
	q.mu.Lock()
	q.list = append(q.list, e)
	q.mu.Unlock()
	select {
	case q.ready <- struct{}{}:
	default: // it is signalled already
	}
}

func (q *eventQueue) take() []event {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := q.list
	q.list = nil
	return list
}

// delegate implements memberlist's callbacks. None of them calls memberlist.
type delegate struct{ c *Cluster }

func (d delegate) NodeMeta(limit int) []byte {
	self := d.c.Self()
	meta := appendMeta(nil, &self)
	if len(meta) > limit {
		panic(fmt.Sprintf("cluster: %d bytes of metadata, at most %d", len(meta), limit))
	}
	return meta
}

func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

func (d delegate) NotifyMsg(packet []byte) {
	if p := d.c.payload.Load(); p != nil {
		(*p).Receive(packet)
	}
}

// LocalState returns what members exchange: the payload's digest and the nodes
// that are gone. memberlist forgets these within a minute, and with them who
// owns which name.
func (d delegate) LocalState(bool) []byte {
	return appendGone(d.c.appendDigest(nil), d.c.gone(), time.Now())
}

func (d delegate) MergeRemoteState(state []byte, _ bool) {
	gone, err := decodeGone(d.c.compareDigest(state), time.Now())
	if err != nil {
		d.c.log.Debug("a member's list of departed nodes is malformed", "err", err)
		return
	}
	for _, n := range gone {
		d.c.heed(n)
		if d.c.admit(n) == nil && d.c.checkName(n) == nil {
			d.c.events.push(event{eventRelayed, n})
		}
	}
}

func (d delegate) NotifyJoin(n *memberlist.Node)   { d.push(eventUp, n) }
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.push(eventUp, n) }
func (d delegate) NotifyLeave(n *memberlist.Node)  { d.push(eventGone, n) }

// NotifyConflict reports that two addresses use one id: copies of a data
// directory, or a node that moved and is not known to be dead yet.
func (d delegate) NotifyConflict(_, other *memberlist.Node) {
	if other.Name == d.c.options.ID {
		d.push(eventConflict, other)
	}
}

func (d delegate) push(what eventKind, n *memberlist.Node) {
	if node, err := fromMemberlist(n); err == nil {
		d.c.events.push(event{what, node})
	}
}

func fromMemberlist(n *memberlist.Node) (Node, error) {
	node, err := decodeMeta(n.Meta)
	node.ID, node.GossipAddr = strings.Clone(n.Name), n.Address()
	node.completeAddrs()
	return node, err
}

// NotifyAlive refuses nodes of another cluster, nodes with a name that belongs
// to another member, and nodes whose protocol a member does not understand. It
// refuses single nodes, because refusing a whole merge could keep a network
// split open.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	node, err := fromMemberlist(n)
	if err != nil {
		return fmt.Errorf("node %s: %w", n.Name, err)
	}
	if node.ID == d.c.options.ID {
		return nil
	}
	if err := d.admit(node); err != nil {
		return err
	}
	if err := d.c.checkProtocol(node); err != nil {
		return err
	}
	return d.c.nameIsFree(node)
}

// admit refuses a node of another cluster, and forgets it if it was accepted
// before it had a cluster id.
func (d delegate) admit(n Node) error {
	err := d.c.admit(n)
	if err != nil {
		d.c.events.push(event{eventForeign, n})
		d.c.noteRecovered(n, err)
	}
	if errors.Is(err, errUninvited) {
		d.c.noteUninvited(n)
	}
	if errors.Is(err, ErrOtherCluster) {
		d.c.seeds.noteForeign(n)
	}
	return err
}

// NotifyMerge is called on both sides before a join takes effect.
func (d delegate) NotifyMerge(peers []*memberlist.Node) (refusal error) {
	if err := d.c.checkCopy(peers); err != nil {
		return err
	}
	strangers := d.c.heedAll(peers)
	defer func() {
		if strangers || errors.Is(refusal, errUninvited) && d.c.askingSeeds.Load() == 0 {
			refusal = nil // who is gone is told next; each of their nodes is refused on its own
		}
	}()
	for _, p := range peers {
		node, err := fromMemberlist(p)
		if err != nil || p.State != memberlist.StateAlive || node.ID == d.c.options.ID {
			continue
		}
		if err = d.admit(node); err == nil {
			err = d.c.checkProtocol(node)
		}
		if err == nil {
			err = d.c.checkName(node)
		}
		if refusal == nil {
			refusal = err
		}
	}
	return refusal
}

// Payload is data of another package that travels with the gossip.
type Payload interface {
	Receive(packet []byte) // a member sent this; no lock of memberlist's is held
	Digest() []byte        // how much this node knows
	Compare(digest []byte) // how much another node knows
}

// Carry sets the payload. nil removes it.
func (c *Cluster) Carry(p Payload) {
	if p == nil {
		c.payload.Store(nil)
		return
	}
	c.payload.Store(&p)
}

// Send sends a packet to the payload of another node. It may get lost.
func (c *Cluster) Send(to memberlist.Address, packet []byte) error {
	return c.list.SendToAddress(to, packet)
}

// appendDigest begins what members exchange with the payload's digest and its length.
func (c *Cluster) appendDigest(dst []byte) []byte {
	var digest []byte
	if p := c.payload.Load(); p != nil {
		digest = (*p).Digest()
	}
	return wire.AppendBytes(dst, digest)
}

// compareDigest reads the digest off what another member sent, and returns the rest.
func (c *Cluster) compareDigest(state []byte) (rest []byte) {
	r := wire.NewBinaryReader(state)
	digest := r.Bytes(maxDigestBytes)
	if p := c.payload.Load(); p != nil && r.Err() == nil {
		(*p).Compare(digest)
	}
	return r.Rest()
}
