package interest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/packets"
)

// sent returns what an Advertiser has to send, as "+filter", "-filter" and "PINGRESP".
func sent(a *Advertiser) (all []string) {
	for pk := a.Next(); pk != nil; pk = a.Next() {
		switch pk := pk.(type) {
		case *packets.Subscribe:
			for _, sub := range pk.Subscriptions {
				all = append(all, "+"+sub.Filter)
			}
		case *packets.Unsubscribe:
			for _, filter := range pk.Filters {
				all = append(all, "-"+filter)
			}
		default:
			all = append(all, pk.Type().String())
		}
	}
	return all
}

func expect(t *testing.T, a *Advertiser, want ...string) {
	t.Helper()
	if got := sent(a); !slices.Equal(got, want) {
		t.Fatalf("sent %q, want %q", got, want)
	}
}

func TestPingrespFollowsEarlierFilters(t *testing.T) {
	t.Parallel()
	local := NewLocal(clock.New(nil))
	local.Count("old", false, 1, 0)
	a := local.AddPeer().LinkUp(func() {})
	defer a.Close()
	local.Count("before", false, 1, 0)
	a.HandlePing(1)
	local.Count("after", false, 1, 0)
	got := sent(a)
	head := got[:max(0, slices.Index(got, "PINGRESP"))]
	if !slices.Contains(head, "+old") || !slices.Contains(head, "+before") || got[len(got)-1] != "+after" {
		t.Errorf("sent %q", got)
	}
}

func TestIdleFilterStaysAdvertised(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		local := NewLocal(clock.New(nil))
		a := local.AddPeer().LinkUp(func() {})
		defer a.Close()
		local.Count("a", false, 1, 0)
		local.Count("$share/g/a", true, 1, 0)
		expect(t, a, "+a", "+$share/g/a")
		local.Count("a", false, -1, 0)
		local.Count("$share/g/a", true, -1, 0)
		<-time.After(idleTime - time.Second)
		local.ExpireIdle()
		expect(t, a, "-$share/g/a")
		<-time.After(time.Second)
		local.ExpireIdle()
		expect(t, a, "-a")
	})
}

func TestWindowLimitsUnacknowledgedFilters(t *testing.T) {
	t.Parallel()
	local, want := NewLocal(clock.New(nil)), map[string]bool{}
	for i := range 3 * windowBytes / size("00000") {
		local.Count(fmt.Sprintf("%05d", i), false, 1, 0)
		want[fmt.Sprintf("+%05d", i)] = true
	}
	a := local.AddPeer().LinkUp(func() {})
	defer a.Close()
	got := map[string]bool{}
	for more := true; more; more = a.HandleAck() == nil {
		filters := sent(a)
		if bytes := len(filters) * size("00000"); bytes > windowBytes+batchBytes {
			t.Fatalf("%d bytes were sent without an acknowledgment", bytes)
		}
		for _, filter := range filters {
			got[filter] = true
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%d of %d filters were sent", len(got), len(want))
	}
}

func TestAwaitEndsWithAckOrLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		local := NewLocal(clock.New(nil))
		a := local.AddPeer().LinkUp(func() {})
		defer a.Close()
		took := func() time.Duration {
			start := time.Now()
			local.Await(nil, nil)
			return time.Since(start)
		}
		local.Count("a", false, 1, 0)
		expect(t, a, "+a")
		if err := a.HandleAck(); err != nil || took() != 0 {
			t.Errorf("waited for an acknowledged filter; err %v", err)
		}
		local.Count("b", false, 1, 0)
		if local.Await(nil, func() bool { return true }) {
			t.Error("an interrupted wait succeeded")
		}
		if got := took(); got != linkproto.PeerTimeout || got <= leaseTime {
			t.Errorf("waited %s for a silent peer, whose lease lasts %s", got, leaseTime)
		}
	})
}

// The monotonic clock stops while the machine sleeps, which fake time cannot show.
func TestLeaseEndsByEitherClock(t *testing.T) {
	t.Parallel()
	var pings Pings
	pings.Sent(10, 110)
	lease, sentAt, err := pings.Answered(nil, 15, 115)
	if err != nil || sentAt != 10 || pings.RoundTrip() != 5 {
		t.Fatalf("sent at %d, round trip %d, err %v", sentAt, pings.RoundTrip(), err)
	}
	end, wall := 10+clock.Instant(leaseTime), 110+int64(leaseTime)
	if lease.Covers(15, 115) || !lease.Covers(end, wall) || lease.Covers(end+1, wall) || lease.Covers(end, wall+1) {
		t.Errorf("lease %+v covers the wrong times", lease)
	}
	if _, _, err := pings.Answered(lease, 16, 116); err == nil {
		t.Error("a PINGRESP without a PINGREQ renewed the lease")
	}
}

func TestRemoteMatchFollowsChanges(t *testing.T) {
	t.Parallel()
	var remote Remote
	var cache Cache
	expect := func(want uint32) {
		t.Helper()
		if got := remote.Match("a/b", &cache); got != want {
			t.Fatalf("peers %b, want %b", got, want)
		}
	}
	expect(0)
	remote.Add("a/+", 1, 1)
	remote.Add("#", 4, 2)
	expect(5)
	remote.Add("#", 4, 3) // advertised again on the next link
	remote.RemoveStale(4, 3)
	remote.RemoveStale(1, 3)
	expect(4)
	if remote.Len(1) != 0 || remote.Len(4) != 1 {
		t.Errorf("%d and %d filters", remote.Len(1), remote.Len(4))
	}
}

// Remote holds the same filters as a map, in whatever order links add and remove them. Its count of stale filters is
// exact: a count that is too low would keep them, and one that is too high would search the index for nothing.
func TestRemoteHistories(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var remote Remote
		models := []map[string]uint32{{}, {}} // for each peer, the link of each filter
		for step := range uint32(200) {
			i := random.IntN(len(models))
			model, peer := models[i], uint32(1)<<i
			filter, link := fmt.Sprint("a/", random.IntN(4)), step/20+random.Uint32N(2)
			switch random.IntN(6) {
			case 0:
				remote.RemoveStale(peer, link)
				maps.DeleteFunc(model, func(_ string, on uint32) bool { return on < link })
			case 1:
				remote.Remove(filter, peer, link+1)
				maps.DeleteFunc(model, func(f string, on uint32) bool { return f == filter && on <= link })
			default:
				remote.Add(filter, peer, link)
				model[filter] = link
			}
			matched, stale := 0, 0
			for topic, on := range model {
				if remote.Match(topic, new(Cache))&peer != 0 {
					matched++
				}
				if on < remote.latest[i].number {
					stale++
				}
			}
			if matched != len(model) || remote.Len(peer) != len(model) || remote.latest[i].stale != stale {
				t.Fatalf("seed %d, step %d: %d filters, %d matched, latest link %+v; want %v", seed, step, remote.Len(peer), matched, remote.latest[i], model)
			}
		}
	}
}
