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

// reset empties a reader, except for its small buffers. It works in place, because a reader is too large to copy for each packet.
func (in *inbound) reset() {
	spare, txn := in.spare, in.txn
	if rt := in.last; rt != nil {
		*rt = route{receivers: reusable(rt.receivers)}
		spare = rt
	}
	if txn != nil {
		refs, deliveries := reusable(txn.refs), reusable(txn.deliveries)
		*txn = txBuilder{}
		txn.refs, txn.deliveries = refs, deliveries
	}
	touched, matched, ackBuf, feed := reusable(in.touched), reusable(in.matched), reusable(in.ackBuf), in.feed
	*in = inbound{}
	in.spare, in.txn = spare, txn
	in.touched, in.matched, in.ackBuf, in.feed = touched, matched, ackBuf, feed
}
