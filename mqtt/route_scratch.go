package mqtt

// A quiet client gets a new reader for each packet. Recycled readers keep their small buffers, because garbage
// collections are what delays the messages of a large fleet most.

// maximumScratch is the capacity of the largest slice that is reused.
const maximumScratch = 16

// reusable returns s without its elements, or nil if it is too large to keep.
func reusable[T any](s []T) []T {
	if cap(s) > maximumScratch {
		return nil
	}
	clear(s[:cap(s)])
	return s[:0]
}

// scratch returns an empty router that reuses r's memory. r and its routes must not be used again.
func (r *router) scratch() router {
	empty := router{touched: reusable(r.touched), matched: reusable(r.matched), spare: r.spare}
	if rt := r.last; rt != nil {
		*rt = route{receivers: reusable(rt.receivers)}
		empty.spare = rt
	}
	if st := r.txn; st != nil {
		*st = txBuilder{refs: reusable(st.refs), commitEffects: commitEffects{deliveries: reusable(st.deliveries)}}
		empty.txn = st
	}
	return empty
}
