package mqtt

// A queue whose operator has set no limit is limited by space alone. It is full when it is larger than both
// Capabilities.GuaranteedQueueBytes and the space that is left in the store. So one queue gets about half of that
// space, and a small queue is never full because of a large one.

// SpaceReporter is a Store that knows how much more it can hold.
type SpaceReporter interface {
	// SpaceLeft returns the bytes that can still be stored, or false if that is unknown. It is called under locks for
	// every queued message, so it must return a cached value.
	SpaceLeft() (bytes int64, known bool)
}

// unknownSpaceFactor is the limit of a queue as a multiple of GuaranteedQueueBytes, if there is no store, or its space
// is unknown.
const unknownSpaceFactor = 4

// queueSpace is the most that a queue may hold at the moment, in bytes.
type queueSpace int64

// queueSpace returns the current limit of a queue that has no configured one. It takes no lock.
func (s *Server) queueSpace() queueSpace {
	guaranteed := s.current.Load().Capabilities.GuaranteedQueueBytes
	if s.spaceReporter != nil {
		if left, known := s.spaceReporter.SpaceLeft(); known {
			return queueSpace(max(guaranteed, min(left, unlimitedRoom)))
		}
	}
	return queueSpace(unknownSpaceFactor * guaranteed)
}

// limit returns the space as a value for queueLimits.bytes, whose method allow then decides whether the queue is full.
func (q queueSpace) limit() int64 { return int64(q) }

// isAboveHalf reports whether a queue of that size has used more than half of the space.
func (q queueSpace) isAboveHalf(bytes int64) bool { return bytes > int64(q)/2 }
