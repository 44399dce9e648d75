package edge

import "math"

// KeepBusy makes the event loop read clients inline, whatever the load. p may be nil.
func (p *Pollers) KeepBusy() {
	if p != nil {
		p.loop.SetBusy(math.MaxInt64)
	}
}
