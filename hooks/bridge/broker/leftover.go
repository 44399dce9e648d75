package broker

import (
	"hash/fnv"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// If a connection fails during a replay, the remote session keeps the rest, and sends it with its queue. Those values must
// not be taken for new commands, so the next connections continue to count for the interrupted one, also after a restart.
// The callers of these methods hold Target.mu.

const (
	maxReplays      = 8                 // limits the memory for the interrupted replays
	maxStoredCounts = 2 * maxAutoValues // a larger replay is stored without counts, so a restart expects each topic again
)

// replay is the progress of one connection's download. Its JSON is a storage format.
type replay struct {
	ID       uint32                 `json:"id,omitempty"` // see syncRun.id
	Address  string                 `json:"address"`
	Filters  []string               `json:"filters"`            // those whose values may still be arriving
	Begun    bool                   `json:"begun,omitempty"`    // the remote broker has answered the request
	Reported bool                   `json:"reported,omitempty"` // the remote broker reports whether more is pending; see mark.go
	Counts   map[uint64]replayCount `json:"counts,omitempty"`   // by replayKey
}

// replayCount is how often a topic's value has arrived, and its last packet identifier.
type replayCount struct {
	Copies   int    `json:"n"`
	PacketID uint16 `json:"id"`
}

func replayKey(remoteTopic string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(remoteTopic))
	return h.Sum64()
}

func (r *replay) isOpen() bool { return len(r.Filters) > 0 }

// copies returns how often the replay has a remote topic's value: once for each matching subscription.
func (r *replay) copies(topic string) (n int) {
	for _, filter := range r.Filters {
		if topics.Match(filter, topic) {
			n++
		}
	}
	return n
}

func (t *Target) countReplayed(r *replay, pk *packets.Publish) {
	if r.Counts == nil {
		r.Counts = make(map[uint64]replayCount)
	}
	key := replayKey(pk.Topic)
	r.Counts[key], r.Begun = replayCount{r.Counts[key].Copies + 1, pk.PacketID}, true
	wakeup.Signal(t.notes.wake)
}

func (t *Target) addReplay(c *conn) {
	t.replays = slices.DeleteFunc(t.replays, func(r *replay) bool { return !r.isOpen() || !c.sessionPresent })
	if len(t.replays) == maxReplays {
		t.replays = slices.Delete(t.replays, 0, 1)
	}
	t.replays = append(t.replays, c.sync.replay)
}

func (t *Target) hasOpenReplay(filter string) bool {
	return slices.ContainsFunc(t.replays, func(r *replay) bool { return slices.Contains(r.Filters, filter) })
}

// storedReplays returns copies of the replays that have not ended.
func (t *Target) storedReplays() (all []replay) {
	for _, r := range t.replays {
		if !r.isOpen() {
			continue
		}
		stored := replay{ID: r.ID, Address: r.Address, Filters: slices.Clone(r.Filters), Begun: r.Begun, Reported: r.Reported}
		if len(r.Counts) <= maxStoredCounts {
			stored.Counts = maps.Clone(r.Counts)
		}
		all = append(all, stored)
	}
	return all
}

// claimLeftover reports whether a retained message belongs to an earlier connection's replay, and counts it there.
func (t *Target) claimLeftover(c *conn, pk *packets.Publish) bool {
	for _, r := range t.replays {
		if r == c.sync.replay || pk.QoS == 0 || !t.mayBelongTo(r, c, pk) {
			continue
		}
		count := r.Counts[replayKey(pk.Topic)]
		if pk.Dup && pk.PacketID == count.PacketID { // its acknowledgment was lost
			return true
		}
		if count.Copies < r.copies(pk.Topic) {
			t.countReplayed(r, pk)
			return true
		}
	}
	return false
}

// mayBelongTo requires the replay's identifier, or else a session that is sure to have the replay ahead of its new messages.
func (t *Target) mayBelongTo(r *replay, c *conn, pk *packets.Publish) bool {
	if r.ID != 0 {
		return slices.Contains(pk.Properties.SubscriptionIDs, r.ID)
	}
	sameSession := r.Address == c.sync.replay.Address || t.notes.get().Topology == oneCluster
	isReplayed := c.replaysWildcards() || c.losesRetain() || slices.Contains(r.Filters, pk.Topic)
	return r.Begun && sameSession && isReplayed
}
