package pebble

import (
	"hash/maphash"

	"github.com/cockroachdb/pebble/v2"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// lanes reorders the puts and deletes of a batch so that neighboring keys follow each other, because the memtable then
// needs no search. They often alternate: between several queues, between a queue and a history, or between the two ends
// of a full queue. The lane depends on the key alone and preserves order, so the batch has the same effect.
type lanes struct {
	ops   []laneOp
	first []uint16             // where each lane that is in use begins in ops, from 1
	last  [noteLane + 1]uint16 // where each lane ends; 0 for an empty one
}

type laneOp struct {
	kv.Op
	next uint16
}

const (
	noteLane   = 1024 // for notebook records; the lanes before it are for other keys
	maxLaneOps = 2048 // bounds the memory
)

var laneSeed = maphash.MakeSeed()

// laneOf returns the same lane for up to 256 consecutive entries of a queue.
func laneOf(key []byte) uint64 {
	if len(key) == 0 || storage.IsNote(key) {
		return noteLane
	}
	return maphash.Bytes(laneSeed, key[:len(key)-1]) % noteLane
}

// add adds an operation to batch, at the latest in the next flush.
func (l *lanes) add(batch *pebble.Batch, op kv.Op) error {
	l.ops = append(l.ops, laneOp{Op: op})
	lane, at := laneOf(op.Key), uint16(len(l.ops))
	if l.last[lane] == 0 {
		l.first = append(l.first, at)
	} else {
		l.ops[l.last[lane]-1].next = at
	}
	l.last[lane] = at
	if at == maxLaneOps {
		return l.flush(batch)
	}
	return nil
}

// flush moves all operations to batch, lane by lane.
func (l *lanes) flush(batch *pebble.Batch) error {
	for _, at := range l.first {
		for ; at != 0; at = l.ops[at-1].next {
			if err := add(batch, l.ops[at-1].Op); err != nil {
				return err
			}
		}
	}
	clear(l.ops) // they are views of the caller's batch
	clear(l.last[:])
	l.ops, l.first = l.ops[:0], l.first[:0]
	return nil
}
