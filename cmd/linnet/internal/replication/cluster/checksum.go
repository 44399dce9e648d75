package cluster

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// The nodes compare their replicas, as etcd does (https://etcd.io/docs/v3.5/op-guide/data_corruption/), but one range of
// keys at a time, so that the cost does not grow with the store. The leader writes the range's first key to a replicated
// file. Each node hashes the range as of that log entry, and reports the result.
//
// A replica may be ahead of the entry that it is applying, after a restart or a snapshot. It then already has the file,
// so putFile skips the entry.

// checksumFile is the name of that file.
const checksumFile = "checksum-request"

// A range ends at whichever limit it reaches first.
const (
	checksumBytes   = 32 << 20
	checksumRecords = 200_000
)

// The time between two requests, in multiples of Options.Timeout. The shorter one applies if a node has no result for
// the last request, so that a node is checked soon after it starts.
const (
	checksumInterval      = 20
	checksumRetryInterval = 2
)

// checksum is the hash of a range of keys as of a log entry.
type checksum struct {
	Index uint64 `json:"index"`
	Sum   string `json:"sum"`
}

// checksummer computes a replica's checksums in the background.
type checksummer struct {
	wg sync.WaitGroup

	mu      sync.Mutex
	running bool
	last    checksum
	next    []byte // the first key after last's range; nil at the end of the store
}

func (c *checksummer) result() (last checksum, next []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last, c.next
}

// begin returns false if a slow disk is still busy with an earlier request.
func (c *checksummer) begin() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := !c.running
	c.running = true
	return idle
}

// errNewerFile means that a snapshot has brought a file from after the entry.
var errNewerFile = errors.New("a replicated file is ahead of the log")

// startChecksum starts hashing the range that begins at a key. It returns once later entries cannot affect the result.
func (s *state) startChecksum(index uint64, from []byte) {
	c := &s.checksums
	if !c.begin() {
		return
	}
	isolated := make(chan struct{})
	c.wg.Go(func() {
		release := sync.OnceFunc(func() { close(isolated) })
		sum, next, err := s.hashRange(index, from, release)
		release()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.running = false
		if errors.As(err, new(*kv.CorruptError)) {
			c.last, c.next = checksum{index, "damaged"}, from
		} else if err == nil { // otherwise the leader repeats the request
			c.last, c.next = checksum{index, sum}, next
		}
	})
	<-isolated
}

// hashRange calls isolated once it has a consistent view of the replica. The first range includes the replicated files.
func (s *state) hashRange(index uint64, from []byte, isolated func()) (sum string, next []byte, err error) {
	h := &recordHash{Hash: sha256.New()}
	if len(from) == 0 {
		if err := s.hashFiles(h, index); err != nil {
			return "", nil, err
		}
	}
	size, records := 0, 0
	err = s.current().Range(from, nil, false, func(k, v []byte) bool {
		isolated()
		if size >= checksumBytes || records >= checksumRecords {
			next = bytes.Clone(k)
			return false
		}
		h.add(k, v)
		size, records = size+len(k)+len(v), records+1
		return true
	})
	h.add(next, nil) // otherwise a key between two ranges would go unnoticed
	return hex.EncodeToString(h.Sum(nil)[:16]), next, err
}

func (s *state) hashFiles(h *recordHash, index uint64) error {
	names, err := s.fs().List(Replica(s.dir))
	slices.Sort(names)
	for _, name := range names {
		name, replicated := strings.CutPrefix(name, filePrefix)
		if !replicated || strings.HasSuffix(name, partSuffix) {
			continue
		}
		written, content, err := s.readFile(name)
		if err != nil {
			return err
		}
		if written > index {
			return errNewerFile
		}
		h.add([]byte(name), content)
	}
	return err
}

type recordHash struct {
	hash.Hash
	lengths []byte
}

func (h *recordHash) add(key, value []byte) {
	h.lengths = binary.AppendUvarint(binary.AppendUvarint(h.lengths[:0], uint64(len(key))), uint64(len(value)))
	for _, part := range [][]byte{h.lengths, key, value} {
		_, _ = h.Write(part) // writing to a hash never fails
	}
}

// checksumSchedule is when a leader requests checksums.
type checksumSchedule struct {
	busy    atomic.Bool
	last    time.Time // owned by watch
	retries int       // early requests since the last regular or complete round; owned by watch
}

// maxChecksumRetries bounds the cost of a node that never has a result.
const maxChecksumRetries = 3

// requestChecksum has all nodes hash a range, if that is due. A range that differs is repeated until it is equal.
func (n *Node) requestChecksum(t *Term, own *report, peers []*peer) {
	s := &t.checksums
	if s.last.IsZero() || !t.ready.Load() {
		s.last = time.Now() // not while clients are reconnecting
	}
	age := time.Since(s.last)
	if age < checksumRetryInterval*n.opts.Timeout {
		return
	}
	last, next := n.state.checksums.result()
	missing, differs, full := last.Index == 0, false, own.Full
	for _, o := range peers {
		r, answers := o.lastReport()
		differs = differs || o.differingChecksum().Index > 0
		if answers && n.sameGeneration(r) && !n.isOutside(o.address) {
			missing = missing || !r.Blank && r.Applied >= last.Index && r.Checksum.Index != last.Index
			full = full || r.pausesChecksums()
		}
	}
	if !missing {
		s.retries = 0
	}
	regular := age >= checksumInterval*n.opts.Timeout
	if full || !regular && (!missing || s.retries >= maxChecksumRetries) || !s.busy.CompareAndSwap(false, true) {
		return
	}
	if s.last, s.retries = time.Now(), s.retries+1; regular {
		s.retries = 0
	}
	n.wg.Go(func() {
		defer s.busy.Store(false)
		if differs || !regular {
			next, _ = n.File(checksumFile) // without the file, start at the first key
		}
		if err := t.PutFile(checksumFile, next); err != nil {
			n.opts.Logger.Debug("replica comparison postponed", "err", err)
		}
	})
}

// pausesChecksums reports whether the node's disk is so full that writing a request could make it fail.
func (r *report) pausesChecksums() bool { return r.Full || r.Stuck }

// compareChecksums records whether a peer's replica differs from this node's.
func (n *Node) compareChecksums(o *peer, answer *report) {
	own, _ := n.state.checksums.result()
	o.mu.Lock()
	defer o.mu.Unlock()
	switch theirs := answer.Checksum; {
	case answer.Blank || !n.sameGeneration(*answer):
		o.differing = checksum{}
	case own.Index == 0 || own.Index != theirs.Index || own.Index == o.compared:
	case own.Sum == theirs.Sum:
		if o.differing.Index > 0 {
			n.opts.Logger.Info("replicas match again", "machine", o.address)
		}
		o.compared, o.comparedAt, o.differing = own.Index, time.Now(), checksum{}
	default:
		if o.differing.Index == 0 {
			n.opts.Logger.Error("replicas differ; see linnet cluster status", "machine", o.address, "index", own.Index)
		}
		o.compared, o.comparedAt, o.differing = own.Index, time.Now(), theirs
	}
}

func (o *peer) differingChecksum() checksum {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.differing
}

// isDiverged reports whether this node's replica differs from those of a quorum.
func (n *Node) isDiverged() bool {
	if !n.log.running.Load() {
		return false
	}
	voters, count := n.voters(), 0
	for _, o := range n.allPeers() {
		if o.differingChecksum().Index > 0 && slices.Contains(voters, o.address) {
			if r, _ := o.lastReport(); r.Differing <= (len(voters)-1)/2 { // that node agrees with a quorum
				count++
			}
		}
	}
	return count > len(voters)/2
}

// reportChecksums adds the results to this node's report.
func (n *Node) reportChecksums(r *report) {
	r.Checksum, _ = n.state.checksums.result()
	for _, o := range n.allPeers() {
		if o.differingChecksum().Index > 0 {
			r.Differing++
		}
	}
}

var errDiverged = errors.New("the node's data differs from that of other nodes")
