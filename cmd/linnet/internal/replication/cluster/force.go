package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// ForcePreview describes the consequences of Force.
type ForcePreview struct {
	Current time.Time // when this node was last up to date, to the minute; zero if unknown
	Silent  []string  // the unreachable nodes
	Answer  []string  // the reachable nodes, which are too few for a quorum
}

// Force turns this node into a single-node cluster with the data it has, after a majority of the nodes are
// permanently lost. Data that only they had is lost. It refuses if other nodes are serving or could form a
// quorum with this one, and calls agree before it changes anything. The Node must not be open. A lost node
// that returns with its data detects that it was superseded and stays out; with an empty directory it is
// readmitted.
func Force(ctx context.Context, o Options, agree func(ForcePreview) error) (err error) {
	o, err = o.withDefaults()
	if err != nil {
		return err
	}
	failures, stop := make(chan error, 1), make(chan struct{})
	close(stop) // do not wait for disk space
	n := &Node{opts: o, failures: failures, stop: stop}
	defer func() {
		if err = errors.Join(err, n.closeFiles()); err != nil {
			err = fmt.Errorf("force this node to run alone: %w", err)
		}
	}()
	if err := n.openFiles(); err != nil {
		return err
	}
	if n.grant.blank {
		return errors.New("the node does not have a complete copy of the cluster's data")
	}
	voters, err := n.storedVoters()
	if err != nil {
		return err
	}
	prospect, err := n.checkForce(ctx, voters)
	if err == nil && slices.Equal(voters, []string{o.Address}) && n.log.withdrawn() == nil {
		err = errAlone
	}
	if err == nil {
		err = agree(prospect)
	}
	if err != nil {
		return err
	}
	// Store the new generation atomically with the new membership, so that other nodes never see one without
	// the other.
	with := &snapshots{log: n.log, state: n.state}
	putGeneration(&with.extra, generation{n.generation.Load().number + 1, n.wallClock()})
	with.extra.Note(metaKey([]byte(ownerKey)), []byte(o.Address)) // the disk may have been moved to another host
	for note := range withdrawReasons {
		with.extra.Delete(metaKey([]byte(note)))
	}
	self := raft.Server{ID: raft.ServerID(o.Address), Address: raft.ServerAddress(o.Address)}
	_, trans := raft.NewInmemTransport(self.Address)
	err = raft.RecoverCluster(n.raftConfig(), n.state, n.log, n.log, with, trans, raft.Configuration{Servers: []raft.Server{self}})
	if err != nil {
		return err
	}
	select {
	case err := <-failures:
		return err
	default:
		return nil
	}
}

// errAlone prevents a repeated Force from starting yet another generation, which would make another forced
// node withdraw.
var errAlone = errors.New("the node has already been forced to run alone; start its broker")

// storedVoters returns the voters according to this node's log. Raft must not be running.
func (n *Node) storedVoters() ([]string, error) {
	_, trans := raft.NewInmemTransport(raft.ServerAddress(n.opts.Address))
	conf, err := raft.GetConfiguration(n.raftConfig(), n.state, n.log, n.log, &snapshots{log: n.log, state: n.state}, trans)
	return votersIn(conf.Servers), err
}

// checkForce probes all other nodes, and returns an error if this one must not be forced.
func (n *Node) checkForce(ctx context.Context, voters []string) (p ForcePreview, err error) {
	if p.Current, err = n.log.readTime(upToDateKey); err != nil {
		return p, err
	}
	dial := n.newDialer(newPort(n.opts.Network, n.opts.TLS))
	names := slices.Concat(voters, n.opts.Machines)
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(m string) bool { return m == n.opts.Address })
	answers, errs := make([]report, len(names)), make([]error, len(names))
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, m := range names {
		wg.Go(func() { answers[i], errs[i] = probe(ctx, dial, &n.opts, m) })
	}
	wg.Wait()
	last, err := n.log.lastPosition()
	if err != nil {
		return p, err
	}
	var errPeerAhead error // set if a peer has a newer log; the quorum error takes precedence
	for i, m := range names {
		r := answers[i]
		switch {
		case errors.As(errs[i], new(CertificateError)) || isMismatch(errs[i]):
			return p, fmt.Errorf("%s is running, but %w", m, errs[i])
		case errs[i] != nil:
			p.Silent = append(p.Silent, m)
			continue
		case r.servedSince(2*stableTimeouts*n.opts.Timeout) && !n.sameGeneration(r):
			return p, fmt.Errorf("%s is serving clients, and %s", m, Apart)
		case n.isExcludedBy(&r) && !isMajority(n.countExcluding(answers), len(names)):
			return p, fmt.Errorf("%s is serving clients without this node; %s", m, DisputeRemedy)
		case n.isExcludedBy(&r):
			return p, fmt.Errorf("%s is serving clients in the cluster, and this node was removed from that cluster%s; %s", m, after(p.Current), RejoinRemedy)
		case r.servedSince(2 * stableTimeouts * n.opts.Timeout):
			return p, fmt.Errorf("%s is part of a running cluster; start this node's broker and it will catch up", m)
		}
		if !slices.Contains(voters, m) || r.Blank || !n.sameGeneration(r) {
			continue
		}
		if theirs := (position{r.LastTerm, r.Last}); theirs.after(last) {
			last, errPeerAhead = theirs, fmt.Errorf("%s is running and has newer data than this node; force that node instead", m)
		}
		p.Answer = append(p.Answer, m)
	}
	if slices.Contains(voters, n.opts.Address) && 1+len(p.Answer) > len(voters)/2 && len(p.Answer) > 0 {
		return p, fmt.Errorf("%s is running and forms a quorum with this node; start this node's broker", p.Answer[0])
	}
	return p, errPeerAhead
}

// position identifies a log entry.
type position struct{ term, index uint64 }

// after reports whether a log that ends at p is more up to date. The term comes first (the Raft paper, section 5.4.1),
// because a former leader may have many entries that were never committed.
func (p position) after(other position) bool {
	if p.term != other.term {
		return p.term > other.term
	}
	return p.index > other.index
}

// lastPosition returns the end of the log, or of the snapshot if that is later.
func (s *logStore) lastPosition() (last position, err error) {
	meta, err := (&snapshots{log: s}).last()
	if err != nil {
		return last, err
	}
	if meta != nil {
		last = position{meta.Term, meta.Index}
	}
	err = s.db.Range(entryKey(last.index+1), []byte{entryPrefix + 1}, true, func(k, v []byte) bool {
		if len(v) >= entryHeader {
			last = position{binary.BigEndian.Uint64(v), binary.BigEndian.Uint64(k[1:])}
		}
		return false
	})
	return last, err
}

// probeTimeout is how long Force waits for the other nodes.
const probeTimeout = 5 * time.Second

// DisputeRemedy is the advice while only a minority says that a node is outside the cluster.
const DisputeRemedy = `most nodes have not confirmed that, so remove no data; start all nodes, and compare "linnet cluster status" on each`

// isExcludedBy reports whether a node serves in a cluster that lacks this one.
func (n *Node) isExcludedBy(r *report) bool {
	return r.Outside && n.sameGeneration(*r) && r.servedSince(2*stableTimeouts*n.opts.Timeout)
}

func (n *Node) countExcluding(reports []report) (count int) {
	for i := range reports {
		if n.isExcludedBy(&reports[i]) {
			count++
		}
	}
	return count
}

func isMajority(count, of int) bool { return 2*count > of }

// RejoinRemedy explains how to readmit a node that was removed.
const RejoinRemedy = `to add the node again, move its data directory aside, start it with an empty directory, and run "linnet cluster add"`

func after(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " after " + t.UTC().Format("2006-01-02 15:04 MST")
}
