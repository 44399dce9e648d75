package mqtt

import "time"

// The sequence number of a retained message doubles as its timestamp, so the time needs no memory and no field in
// the store. A number is a timestamp if it has seqTimed set and is a multiple of seqStep; the other bits are then
// nanoseconds since 1970. All other numbers only establish an order: those from earlier releases and imports, and
// those issued while the clock is behind the latest timestamp.
const (
	seqTimed = 1 << 62
	seqStep  = 256
	// seqLead is how far a timestamp may be ahead of the clock in order to stay above its predecessor.
	seqLead = uint64(time.Second)
)

// nextRetainedSeq returns a number above last for a message published at the given time, which is zero if unknown.
func nextRetainedSeq(last uint64, published time.Time) uint64 {
	if seconds := published.Unix(); seconds > 0 && seconds < seqTimed/int64(time.Second) { //arch:ok a time of day for display
		now := seqTimed | uint64(published.UnixNano()) //arch:ok a time of day for display
		if seq := max(now, last+seqStep) &^ (seqStep - 1); seq <= now+seqLead {
			return seq
		}
	}
	if isTimedSeq(last + 1) {
		return last + 2
	}
	return last + 1
}

func isTimedSeq(seq uint64) bool { return seq&seqTimed != 0 && seq%seqStep == 0 }

// publishedAt returns when the message was published, or zero if that is unknown.
func (e *retainedMessage) publishedAt() time.Time {
	seq := e.seq.Load()
	if isTimedSeq(seq) {
		return time.Unix(0, int64(seq&^seqTimed)) //arch:ok a time of day for display
	}
	if at, ok := e.server.retained.loadedTimes[seq]; ok {
		return time.Unix(0, at) //arch:ok a time of day for display
	}
	return time.Time{}
}
