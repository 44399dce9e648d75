package crash

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
)

// The replicas are compared from their files, so that the result does not rely on the cluster's own checksums.
// formats_test.go in package cluster fixes the formats.

// raftLog is the log of a stopped node.
type raftLog struct {
	entries        map[uint64][]byte // by index: the term, the type and the data
	snapshot       uint64            // the replica has all entries up to this one
	last, lastTerm uint64
}

func readLog(dir string) (*raftLog, error) {
	db, err := pebble.Open(pebble.Options{Dir: filepath.Join(dir, "cluster", "log"), Reserve: -1})
	if err != nil {
		return nil, err
	}
	var meta struct{ Index uint64 }
	text, err := db.Get([]byte("nsnapshot"), nil)
	err = cmp.Or(err, json.Unmarshal(text, &meta))
	l := &raftLog{entries: map[uint64][]byte{}, snapshot: meta.Index}
	return l, errors.Join(err, db.Range([]byte("e"), []byte("f"), false, func(k, v []byte) bool {
		l.last, l.lastTerm = binary.BigEndian.Uint64(k[1:]), binary.BigEndian.Uint64(v)
		l.entries[l.last] = slices.Clone(v)
		return true
	}), db.Close())
}

// readReplica returns a node's records and replicated files as of the end of the newest log. It uses the node's own
// entries, except for those that Raft would replace or append.
func readReplica(dir string, own, newest *raftLog) (map[string]string, error) {
	dir = filepath.Join(dir, "cluster", "state")
	db, err := pebble.Open(pebble.Options{Dir: dir, Reserve: -1, Replica: true})
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	files, err := filepath.Glob(filepath.Join(dir, "file-*"))
	for _, name := range files {
		if text, readErr := os.ReadFile(name); filepath.Ext(name) != ".part" {
			all[filepath.Base(name)], err = string(text[min(8, len(text)):]), cmp.Or(err, readErr)
		}
	}
	for i := own.snapshot + 1; i <= newest.last && err == nil; i++ {
		entry := own.entries[i]
		if theirs := newest.entries[i]; entry == nil || theirs != nil && !slices.Equal(entry[:8], theirs[:8]) {
			entry = theirs
		}
		switch {
		case entry == nil:
			err = fmt.Errorf("entry %d is missing", i)
		case entry[8] != 0: // not a command
		case entry[9] == 1:
			var b kv.Batch
			err = cmp.Or(b.UnmarshalBatch(entry[10:]), db.Apply(&b, false))
		default:
			size, n := binary.Uvarint(entry[10:])
			all["file-"+string(entry[10+n:][:size])] = string(entry[10+n:][size:])
		}
	}
	return all, errors.Join(err, db.Range(nil, nil, false, func(k, v []byte) bool {
		all[string(k)] = string(v)
		return true
	}), db.Close())
}

// compareReplicas compares every record of the stopped data nodes, and returns how many each has.
func (c *Cluster) compareReplicas() (records int, err error) {
	logs := make([]*raftLog, c.size())
	for i := range logs {
		if logs[i], err = readLog(c.nodes[i].Dir); err != nil {
			return 0, fmt.Errorf("read the log of node %d: %w", i, err)
		}
	}
	newest := slices.MaxFunc(logs, func(a, b *raftLog) int {
		return cmp.Or(cmp.Compare(a.lastTerm, b.lastTerm), cmp.Compare(a.last, b.last))
	})
	var first map[string]string
	for i := range logs {
		all, err := readReplica(c.nodes[i].Dir, logs[i], newest)
		switch {
		case err != nil:
			return 0, fmt.Errorf("read the replica of node %d: %w", i, err)
		case i == 0:
			first = all
		case !maps.Equal(first, all):
			return 0, fmt.Errorf("the replicas of nodes 0 and %d differ at entry %d; they have %d and %d records", i, newest.last, len(first), len(all))
		}
	}
	return len(first), nil
}
