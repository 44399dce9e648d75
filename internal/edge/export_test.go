package edge

import "math"

// KeepBusy makes the event loop read clients inline, whatever the load. p may be nil.
func (p *Pollers) KeepBusy() {
	if p != nil {
		p.loop.SetBusy(math.MaxInt64)
	}
}

// HasData reports whether a sequence of frames has a data frame.
func HasData(frames []byte) bool {
	for f, rest, ok := cutFrame(frames); ok; f, rest, ok = cutFrame(rest) {
		if f.kind == kindData {
			return true
		}
	}
	return false
}
