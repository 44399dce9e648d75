package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/retry"
)

// unsettledPause is the time between checks while machines are still being joined.
const unsettledPause = 10 * time.Millisecond

// watch polls the other machines and acts on their reports until the Node is closed.
func (n *Node) watch() {
	for {
		others := n.known()
		for _, o := range others {
			n.ask(o)
		}
		n.agree(others)
		pause := n.pause()
		if !n.tend(others) {
			pause = min(pause, unsettledPause)
		}
		select {
		case <-time.After(pause):
		case <-n.wake:
		case <-n.stop:
			return
		}
	}
}

// known returns the other machines: those of the log, and those of the options.
func (n *Node) known() (all []*other) {
	names := slices.Clone(n.opts.Machines)
	for _, s := range n.configuration() {
		names = append(names, string(s.ID))
	}
	slices.Sort(names)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range slices.Compact(names) {
		if name == n.opts.Address {
			continue
		}
		if n.others[name] == nil {
			n.others[name] = &other{address: name}
		}
		all = append(all, n.others[name])
	}
	return all
}

// tend reports whether all is as it should be.
func (n *Node) tend(others []*other) (settled bool) {
	own := n.own()
	if own.Empty {
		if n.founds(own, others) {
			n.found()
		}
		return false
	}
	n.part(own, others)
	n.noteService(others)
	n.shorten()
	term := n.leadingTerm()
	if term == nil {
		return !n.hasten() && !n.promise.isBlank()
	}
	if n.promise.renew(n.opts.Address, term.number, time.Now(), n.promiseLasts()) {
		term.promised(n.opts.Address, bootTime(), n.voters())
	}
	if n.complete(term) > 0 {
		n.service.note(time.Now(), n.opts.Timeout)
		n.isCurrent()
	}
	n.relieve(own)
	n.renounce(term)
	return !n.recruit(term, others) && term.leased()
}

// hasten makes Raft check at once whether the leader has been silent for too long. On its own
// it checks after one to two times Options.Timeout, and then again after as long. The machines
// do not all start together, or none would get a majority. It reports whether that may happen
// soon.
func (n *Node) hasten() (soon bool) {
	leader, _ := n.raft.LeaderWithID() // the silent one, which is not in the race
	voters := slices.DeleteFunc(n.voters(), func(v string) bool { return v == string(leader) })
	slices.Sort(voters)
	place := time.Duration(slices.Index(voters, n.opts.Address))
	// One that has just started may help nobody yet, and gives way to those who have asked it.
	silence := min(time.Since(n.raft.LastContact()), time.Since(n.opened))
	if place < 0 || n.raft.State() != raft.Follower || silence < n.promiseLasts() {
		return false
	}
	if silence < n.opts.Timeout+place*n.opts.Timeout/8 {
		return true
	}
	err := n.reconfigure(func(conf *raft.ReloadableConfig) { conf.HeartbeatTimeout-- }) // shortening it triggers a check
	if err == nil {
		err = n.reconfigure(func(conf *raft.ReloadableConfig) { conf.HeartbeatTimeout++ })
	}
	if err != nil {
		n.opts.Logger.Debug("the election waits for its own time", "err", err)
	}
	return true
}

// reconfigure changes Raft's configuration. Raft only replaces it as a whole, so concurrent changes would undo each other.
func (n *Node) reconfigure(change func(*raft.ReloadableConfig)) error {
	n.reconfiguring.Lock()
	defer n.reconfiguring.Unlock()
	conf := n.raft.ReloadableConfig()
	change(&conf)
	return n.raft.ReloadConfig(conf)
}

// unleasedAfter is how long, in multiples of Options.Timeout, a leader continues without a lease.
const unleasedAfter = 5

// renounce has another machine lead if too few confirm that this one does, though they follow it: one
// that has promised to help a candidate, whom Raft refused then, confirms a later term only.
func (n *Node) renounce(t *Term) {
	switch {
	case t.leased():
		t.unleased = time.Time{}
	case t.unleased.IsZero():
		t.unleased = time.Now()
	case time.Since(t.unleased) > unleasedAfter*n.opts.Timeout && n.changes.CompareAndSwap(false, true):
		n.wg.Go(func() {
			defer n.changes.Store(false)
			n.opts.Logger.Warn("too few machines of the cluster confirm that this one leads: trying to step down")
			if err := n.HandOver(); err != nil {
				n.opts.Logger.Warn("no other machine leads yet", "err", err)
			}
		})
	}
}

// founds reports whether this machine should found the cluster: all others are there and
// as empty as it is, and it is the one that has a store, or the first if none has.
func (n *Node) founds(own report, others []*other) bool {
	first := true
	for _, o := range others {
		r, answers := o.last()
		if !answers || !r.Empty {
			return false
		}
		if r.Data && own.Data {
			n.twoStores.Do(func() {
				n.opts.Logger.Error("two machines have a store, and the cluster can begin with one only: move one of them away", "machine", o.address)
			})
			return false
		}
		if r.Data || !own.Data && r.Machine < own.Machine {
			first = false
		}
	}
	return first
}

// last returns the last report, and whether the machine answers.
func (o *other) last() (report, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.report, !o.heard.IsZero() && o.err == nil
}

// answers reports whether a machine answered the last question.
func (n *Node) answers(machine string) bool {
	n.mu.Lock()
	o := n.others[machine]
	n.mu.Unlock()
	if o == nil {
		return true
	}
	_, answers := o.last()
	return answers
}

// goneAfter is how long, in multiples of Options.Timeout, a machine must be silent to count
// as gone.
const goneAfter = 10

// silence returns for how long the machine has not answered.
func (o *other) silence() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		return 0
	}
	return time.Since(o.silent)
}

// found begins the cluster with this machine alone. recruit adds the others.
func (n *Node) found() {
	err := n.log.db.Apply(notes(memberNote, foundingNote), true)
	if err == nil {
		n.promise.setBlank(false)
		self := raft.Server{ID: raft.ServerID(n.opts.Address), Address: raft.ServerAddress(n.opts.Address)}
		err = n.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{self}}).Error()
	}
	if err != nil {
		n.fail(fmt.Errorf("begin the cluster: %w", err))
		return
	}
	n.trans.campaign()
}

func notes(names ...string) *kv.Batch {
	var b kv.Batch
	for _, name := range names {
		b.Note(noteKey([]byte(name)), nil)
	}
	return &b
}

// prepare makes a term ready to have the store.
func (n *Node) prepare(t *Term) error {
	if err := n.await(context.Background(), n.raft.Barrier(0)); err != nil {
		return err
	}
	_, err := n.log.Get([]byte(foundingNote))
	if errors.Is(err, errNoNote) {
		t.ready.Store(true)
		t.makeSettingsKey()
		n.wg.Go(func() { // a full disk may not let it end
			if err := n.withholdLog(); err != nil {
				n.opts.Logger.Debug("log not shortened yet", "err", err)
			}
		})
		return nil
	}
	if err == nil {
		err = n.withholdLog()
	}
	if err != nil {
		return err
	}
	t.ready.Store(true)
	for !n.allVote() {
		n.recruit(t, n.known())
		if !retry.Wait(t.over, unsettledPause) {
			return t.reason
		}
	}
	t.makeSettingsKey()
	var b kv.Batch
	b.Delete(noteKey([]byte(foundingNote)))
	return n.log.db.Apply(&b, true)
}

// withholdLog has every machine without a log get a replica: a whole log would be applied on top of what
// that one has, like its store from the time before the cluster, and lacks what this one had then.
// Clusters that earlier releases began may have a whole one.
func (n *Node) withholdLog() error {
	if first, _ := n.log.FirstIndex(); first > 1 {
		return nil
	}
	return n.snapshot(n.raft.LastIndex() - 1)
}

// allVote reports whether all machines of the options are in the cluster.
func (n *Node) allVote() bool {
	voters := n.voters()
	for _, m := range n.opts.Machines {
		if !slices.Contains(voters, m) {
			return false
		}
	}
	return true
}

// recruit lets empty machines into the cluster, first without a vote, and gives machines a
// vote when they have everything. It reports whether any are still in that process. A
// machine that is gone and no longer in the options leaves the cluster. One with a store of
// its own is not let in: the log would be applied on top of that. Nor is any while two
// generations lead: both would fill it.
func (n *Node) recruit(t *Term, others []*other) (joining bool) {
	if !t.ready.Load() {
		return true
	}
	suffrage := map[string]raft.ServerSuffrage{}
	for _, s := range n.configuration() {
		suffrage[string(s.ID)] = s.Suffrage
	}
	apart := slices.ContainsFunc(others, n.isApart)
	for _, o := range others {
		r, answers := o.last()
		present, member := suffrage[o.address]
		if member && !slices.Contains(n.opts.Machines, o.address) && o.silence() > goneAfter*n.opts.Timeout {
			n.change(t, func() raft.IndexFuture { return n.raft.RemoveServer(raft.ServerID(o.address), 0, n.opts.Timeout) })
		}
		if !answers || member && present == raft.Voter || !member && (apart || !r.Blank) {
			continue
		}
		if !member && r.Data {
			o.refused.Do(func() {
				n.opts.Logger.Error("a machine is not let into the cluster", "machine", o.address, "err", errOwnStore)
			})
			continue
		}
		joining = true
		id, address := raft.ServerID(o.address), raft.ServerAddress(o.address)
		if !member {
			n.change(t, func() raft.IndexFuture { return n.raft.AddNonvoter(id, address, 0, n.opts.Timeout) })
		} else if !r.Blank {
			n.change(t, func() raft.IndexFuture { return n.raft.AddVoter(id, address, 0, n.opts.Timeout) })
		}
	}
	return joining
}

var errOwnStore = errors.New("it has a store of its own: stop it, move its data directory away, and start it with an empty one")

// change changes who is in the cluster, unless another change is under way.
func (n *Node) change(t *Term, do func() raft.IndexFuture) {
	if t.Err() != nil || !n.changes.CompareAndSwap(false, true) {
		return
	}
	n.wg.Go(func() {
		defer n.changes.Store(false)
		if err := n.await(context.Background(), do()); err != nil {
			n.opts.Logger.Debug("machine not joined yet", "err", err)
		}
	})
}

// full names a machine without free space if such machines leave too few that can store
// anything; otherwise it names none. Writes that do not grow the store need less space.
func (n *Node) full(grows bool) (name string) {
	voters := n.voters()
	left := len(voters)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, v := range voters {
		o := n.others[v]
		if o == nil {
			continue
		}
		if r, answers := o.last(); r.Stuck || grows && r.Full {
			name = v
			left--
		} else if !answers && r.Machine != "" { // it has answered once
			left--
		}
	}
	if left > len(voters)/2 {
		return ""
	}
	return name
}

// The log is shortened when it has grown by so much. What came since the last time stays, for
// machines that were away for a short while: others get a snapshot.
const (
	shortenBytes   = 64 << 20
	shortenEntries = 100_000 // they are applied again after a restart
)

// shortening remembers when the log was last shortened.
type shortening struct {
	busy         atomic.Bool
	bytes, index uint64 // written by then; owned by whoever has set busy
}

func (n *Node) shorten() {
	s := &n.shorter
	if !s.busy.CompareAndSwap(false, true) {
		return
	}
	bytes, last := n.log.written()
	if grown := bytes - s.bytes; grown < shortenBytes && last-min(last, s.index) < shortenEntries ||
		n.leadingTerm() != nil && n.isNeeded(s.index) && grown < n.patience() {
		s.busy.Store(false)
		return
	}
	n.wg.Go(func() {
		defer s.busy.Store(false)
		if err := n.snapshot(last - min(last, s.index)); err != nil {
			n.opts.Logger.Debug("log not shortened yet", "err", err)
			return
		}
		s.bytes, s.index = bytes, last
	})
}

// isNeeded reports whether a machine that answers lacks entries up to an index, so that it would
// need a replica if the log were shortened now, perhaps on top of one already on its way. If that
// takes longer than the log takes to grow, the machine would never catch up.
func (n *Node) isNeeded(index uint64) bool {
	members := n.configuration()
	return slices.ContainsFunc(n.known(), func(o *other) bool {
		r, answers := o.last()
		return answers && !r.Full && !r.Hangs && r.Last < index &&
			slices.ContainsFunc(members, func(m raft.Server) bool { return string(m.ID) == o.address })
	})
}

// patience returns how many bytes the log may grow by while a machine needs it: no more than
// the size of another replica, and no more than what is free then.
func (n *Node) patience() uint64 {
	store := n.state.current()
	free, err := store.FreeSpace()
	if err != nil {
		return 0
	}
	return min(store.Stats().DiskBytes, free/2)
}

// snapshot makes the log unnecessary except for the given number of entries.
func (n *Node) snapshot(keep uint64) error {
	if err := n.reconfigure(func(conf *raft.ReloadableConfig) { conf.TrailingLogs = keep }); err != nil {
		return err
	}
	return n.raft.Snapshot().Error()
}
