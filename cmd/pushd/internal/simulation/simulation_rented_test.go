package simulation

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/nemesis"
	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/raftstore"
	"github.com/pushd/pushd/raftstore/disk"
)

// rentedDisk is a disk whose syncs can be slow, and which another program can fill.
type rentedDisk struct {
	delay syncDelay
	free  atomic.Int64 // bytes of rentedBytes; 0: all
}

const rentedBytes = 1000 * mib // so the minimum is 100 MiB

type rentedFS struct {
	disk.FS
	disk *rentedDisk
}

func (f rentedFS) Space(string) (free, total int64, err error) {
	if free = f.disk.free.Load(); free == 0 {
		free = rentedBytes
	}
	return free, rentedBytes, nil
}

// rentedSite is a site of storage nodes and an edge node on rented disks.
type rentedSite struct {
	site
	disks []rentedDisk
}

func (s rentedSite) DelaySyncs(i int, d time.Duration) { s.disks[i].delay.set(d) }

func (s rentedSite) LeaveFree(i int, minimums float64) {
	s.disks[i].free.Store(int64(minimums * rentedBytes / 10))
}

// onRentedDisks runs a test on three storage nodes.
func onRentedDisks(t *testing.T, seed int, test func(rentedSite)) { onRentedSite(t, seed, 3, test) }

func onRentedSite(t *testing.T, seed, storage int, test func(rentedSite)) {
	inSim(t, func(_ *testing.T, world *sim) {
		world.chance = newChance(uint64(seed), 1)
		s := rentedSite{site{world, storage}, make([]rentedDisk, storage+2)} // one more node may join
		s.wrapFS = func(i int, fs disk.FS) disk.FS { return rentedFS{delayedFS{fs, &s.disks[i].delay}, &s.disks[i]} }
		defer func() {
			for i := range s.disks {
				s.DelaySyncs(i, 0)
			}
		}()
		s.build()
		test(s)
	})
}

// TestServiceSurvivesFaultyDisks is TestServiceSurvivesLastingFaults for hung, slow and nearly full disks. Each is beside a
// healthy webhook of a topic at its limit, a consumer with an old job, and an election in every group.
func TestServiceSurvivesFaultyDisks(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	for i, outage := range nemesis.DiskOutages(rentedSite{}) {
		t.Run(outage.Name, func(t *testing.T) {
			t.Parallel()
			forDiskSeeds(t, 3, func(s rentedSite) {
				outage, struck := nemesis.DiskOutages(s)[i], s.chance.IntN(s.storage)
				s.serveThroughDiskOutage(s.drawServers(outage, struck), outage, struck)
			})
		})
	}
}

// TestASlowDiskOnlyDelaysTheRequestsAtItsNode slows each storage node in turn, so one of them is the catalog's leader.
func TestASlowDiskOnlyDelaysTheRequestsAtItsNode(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	for struck := range 3 {
		t.Run(fmt.Sprint("node-", struck), func(t *testing.T) {
			t.Parallel()
			forDiskSeeds(t, 3, func(s rentedSite) {
				outages := nemesis.DiskOutages(s)
				slow := slices.IndexFunc(outages, func(o nemesis.Outage) bool { return o.Name == "a slow disk" })
				s.serveThroughDiskOutage([]int{struck, s.storage}, outages[slow], struck)
			})
		})
	}
}

// forDiskSeeds plays as many histories as PUSHD_DISK_SEEDS says.
func forDiskSeeds(t *testing.T, storage int, test func(rentedSite)) {
	first := number("PUSHD_SEED", 0)
	for seed := first; seed < first+number("PUSHD_DISK_SEEDS", 1); seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			t.Parallel()
			onRentedSite(t, seed, storage, test)
		})
	}
}

func (s rentedSite) serveThroughDiskOutage(nodes []int, outage nemesis.Outage, struck int) {
	stop, strike := s.startBacklogs(outage.Spared(s, struck), outage), outage.Strike
	defer stop()
	outage.Strike = func(c nemesis.Cluster, node, other int) func() {
		mend := strike(c, node, other)
		return func() {
			mend()
			stop() // the status warns for an hour of what a short disk has cut
		}
	}
	if outage.Slows { // an election then outlasts some deadlines: see TestSlowDisksReplaceALostLeader
		s.serveAt(nodes, outage, struck, truthWithin)
	} else {
		s.serveAt(nodes, outage, struck, truthWithin, func() { s.electEverywhere(struck) })
	}
}

// startBacklogs adds a webhook that is always a moment behind a topic at its limit, and a consumer that has not finished
// its job of yesterday. It publishes to their topics until stop is called, which deletes the webhook.
func (s rentedSite) startBacklogs(nodes []int, outage nemesis.Outage) (stop func()) {
	const endpoint = witnessHost + ":81"
	listener, err := s.net.Listen(endpoint)
	if err != nil {
		s.Fatal(err)
	}
	server := http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(300 * time.Millisecond) })}
	go func() { _ = server.Serve(listener) }() // until Close
	admin := s.adminAt(nodes[0])
	s.putPolicy(protocol.Policy{Pattern: "orders", MaxEvents: 1, WhenFull: protocol.WhenFullReject})
	hook, err := admin.Admin().AddWebhook(s.Context(), protocol.WebhookSpec{URL: "http://" + endpoint, Topics: []string{"orders"}, Ordering: "parallel"})
	s.wrong(err)
	_, err = admin.Admin().PutConsumer(s.Context(), "mailer", protocol.ConsumerSpec{Topics: []string{"mail.*"}})
	s.wrong(err)
	_, err = s.node(0).Broker.Publish(s.Context(), new(newEvent("mail.old", "old")))
	s.wrong(err)
	s.suspendAll(overADay)
	time.Sleep(10 * time.Second)

	ctx, cancel := context.WithCancel(s.Context())
	var publishers sync.WaitGroup
	for _, topic := range []string{"orders", "mail.old"} {
		publishers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				_, err := s.node(nodes[n%len(nodes)]).Broker.Publish(s.Context(), new(newEvent(topic, fmt.Sprint(n))))
				if stops := topic != "orders" && outage.Name == "nearly full disks"; !stops || protocol.CodeOf(err) != protocol.BacklogFull {
					s.wrong(err) // a short disk stops the topics of a consumer with an old job
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	return sync.OnceFunc(func() {
		cancel()
		publishers.Wait()
		s.wrong(admin.Admin().DeleteWebhook(s.Context(), hook.ID))
		admin.Close()
		_ = server.Close()
	})
}

func (s rentedSite) adminAt(i int) *client.Client {
	admin, err := client.New(client.Options{Servers: []string{s.node(i).ClientURL()}, Token: witness.AdminKey, Dial: s.witnessOptions(0, nil).Dial})
	if err != nil {
		s.Fatal(err)
	}
	return admin
}

// groupsOf returns the catalog's group and the partitions' on a node.
func (s rentedSite) groupsOf(i int) []*raftstore.Group {
	groups := []*raftstore.Group{s.node(i).probe().CatalogGroup()}
	for _, r := range s.node(i).probe().Replicas() {
		groups = append(groups, r.Group)
	}
	return groups
}

// electEverywhere has every group elect another leader, which is not the spared node.
func (s rentedSite) electEverywhere(spared int) {
	s.Note("elections")
	candidates := slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return i == spared })
	var transfers sync.WaitGroup
	for i := range s.storage {
		for _, g := range s.groupsOf(i) {
			if to := candidates[0]; g.IsLeader() && !g.LooksDead() { // on a hung disk, it may not know of its successor
				if to == i {
					to = candidates[1]
				}
				transfers.Go(func() { s.wrong(g.TransferLeadership(s.Context(), s.node(to).Dir.NodeID)) })
			}
		}
	}
	transfers.Wait()
}
