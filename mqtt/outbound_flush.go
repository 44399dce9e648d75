package mqtt

import (
	"runtime"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/socket"
)

// touchLocked adds a receiver to the list for the next flush. c.out.mu is held.
func (r *router) touchLocked(c *Client) {
	if c.out.lastRouter != r {
		c.out.lastRouter = r
		r.touched = append(r.touched, c)
	}
}

// touchAndUnlock calls touchLocked and unlocks c.out.mu. A receiver with a large buffer is flushed at once.
func (r *router) touchAndUnlock(c *Client) {
	o := &c.out
	r.touchLocked(c)
	much := o.pending >= r.server.current.Load().ClientNetWriteBufferSize-buffer.Small && !o.writing
	o.mu.Unlock()
	if much {
		c.flushFor(r)
	}
}

// flushIfLarge flushes a receiver now if its buffer is large, and otherwise with the next flush.
func (r *router) flushIfLarge(c *Client) {
	c.out.mu.Lock()
	r.touchAndUnlock(c)
}

// flush writes the buffers of the touched receivers without blocking, and publishes the router's counters.
func (r *router) flush() {
	if len(r.touched) >= coalesceMinimum && !r.hasBorrowers { // another goroutine would have to copy borrowed payloads
		r.server.coalescer.flush(r.server, r.touched)
	} else {
		flushEach(r.touched, r)
	}
	r.hasBorrowers = false
	clear(r.copies)
	clear(r.touched)
	r.touched = r.touched[:0]
	r.server.stats.add(r.shard, &r.traffic)
	r.server.memory.wake()
	r.flushWatchTally()
}

// batchedWrite writes to several sockets with one system call.
type batchedWrite struct {
	clients []*Client
	batch   socket.Batch // one write for each client
}

var batchedWritePool = sync.Pool{New: func() any { return new(batchedWrite) }}

const (
	// batchedWriteSize is the number of clients per batched write. The first one's data waits until the last
	// is added.
	batchedWriteSize = 32
	// batchedWriteBytes is the largest buffer for which a batched write pays off.
	batchedWriteBytes = 4 << 10
)

// flushEach flushes clients, whose output may borrow from r's read buffer.
func flushEach(clients []*Client, r *router) {
	if len(clients) < 2 { // the common case
		for _, c := range clients {
			c.flushFor(r)
		}
		return
	}
	w, _ := batchedWritePool.Get().(*batchedWrite) // the pool holds nothing else
	for _, c := range clients {
		if l, some := c.out.begin(r); some && !w.add(c, l) {
			c.writeOut(l, r)
		}
		if len(w.clients) == batchedWriteSize {
			w.write(r)
		}
	}
	w.write(r)
	batchedWritePool.Put(w)
}

// add adds a client's output to the batch. It returns false if the output must be written separately.
func (w *batchedWrite) add(c *Client, l output) bool {
	if l.external != nil || len(l.buf) > batchedWriteBytes || !w.batch.Add(c.transport, l.buf) {
		return false
	}
	w.clients = append(w.clients, c)
	return true
}

// write performs the batched writes. What a socket does not accept is left to a writer goroutine.
func (w *batchedWrite) write(r *router) {
	w.batch.Write(func(i int, buf []byte, n int, err error) {
		c := w.clients[i]
		if c.afterWrite(output{buf: buf}, n, n == len(buf), err) {
			c.writeOut(c.out.takeFor(r), r)
		}
	})
	clear(w.clients)
	w.clients = w.clients[:0]
}

// flushCoalescer merges the flushes of publishers whose batch touched many receivers. They add those
// receivers to a shared list, each at most once, and one publisher writes for all. Whatever others append to
// a receiver while it is on the list goes out in the same write. Without this, a subscriber to ten publishers
// would get ten small writes.
type flushCoalescer struct {
	mu      sync.Mutex
	list    []*Client
	next    int // index in list of the next client to write to
	writers int // goroutines that are working on the list
}

const (
	// coalesceMinimum is how many receivers a batch must touch to use the coalescer. Fewer are written to
	// directly.
	coalesceMinimum = 8
	// coalesceMaximum limits the length of the list. A publisher that finds it full writes to its receivers
	// itself, which applies backpressure.
	coalesceMaximum = 4096
	// coalesceChunk is how many receivers a writer takes from the list at a time.
	coalesceChunk = 16
)

// flush ensures that the clients' buffers are written, by the caller or by an active writer. It overwrites
// the slice.
func (j *flushCoalescer) flush(s *Server, clients []*Client) {
	if j.full() {
		flushEach(clients, nil)
		return
	}
	n := 0
	for _, c := range clients {
		if c.out.enlist() {
			clients[n] = c
			n++
		}
	}
	if budget := j.add(clients[:n]); budget > 0 && j.write(budget) && !s.spawn(j.writeAll) {
		j.writeAll() // the server is stopping, but the output must still be sent
	}
}

func (j *flushCoalescer) full() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.list)-j.next >= coalesceMaximum
}

// add appends the clients to the list. If the returned budget is positive, the caller has become a writer and
// must flush that many listed clients.
func (j *flushCoalescer) add(clients []*Client) (budget int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.list)+len(clients) > cap(j.list) && j.next >= len(j.list)/2 { // compact here, since a busy list never becomes empty
		j.list, j.next = slices.Delete(j.list, 0, j.next), 0
	}
	j.list = append(j.list, clients...)
	if j.writers >= max(1, runtime.GOMAXPROCS(0)/2) { // leave the other CPUs to publishers
		return 0
	}
	if budget = len(j.list) - j.next; budget > 0 {
		j.writers++
	}
	return budget
}

// write flushes about budget listed clients. It returns true if some remain, which the caller must arrange to
// have written.
func (j *flushCoalescer) write(budget int) (more bool) {
	var turn [coalesceChunk]*Client
	for {
		n, empty := j.take(&turn, budget)
		if n == 0 {
			return !empty
		}
		budget -= n
		for _, c := range turn[:n] {
			c.out.unlist()
		}
		flushEach(turn[:n], nil)
	}
}

// writeAll writes until the list is empty. It runs as a goroutine once a
// publisher has done its share.
func (j *flushCoalescer) writeAll() {
	for more := true; more; {
		more = j.write(coalesceMaximum)
	}
}

// take moves the next clients from the list to turn, at most budget of them, and returns their number. If the
// list is empty, the caller stops being a writer.
func (j *flushCoalescer) take(turn *[coalesceChunk]*Client, budget int) (n int, empty bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	waiting := j.list[j.next:]
	if len(waiting) == 0 {
		j.list, j.next = j.list[:0], 0
		j.writers--
		return 0, true
	}
	n = copy(turn[:min(len(turn), max(budget, 0))], waiting)
	clear(waiting[:n])
	j.next += n
	return n, false
}

// enlist marks the connection as being on a list that will be flushed, and reports whether it was not already.
func (o *outbound) enlist() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lastRouter = nil
	was := o.listed
	o.listed = true
	return !was
}

func (o *outbound) unlist() {
	o.mu.Lock()
	o.listed = false
	o.mu.Unlock()
}

// parallelFlushMinimum is the number of clients at which flushAll uses two goroutines.
const parallelFlushMinimum = 8

// flushAll flushes clients. If there are many, it splits them between two goroutines to reduce the latency of
// the last ones.
func (s *Server) flushAll(clients []*Client) {
	mine, others := clients, clients[:len(clients)/2]
	if len(clients) >= parallelFlushMinimum && s.spawn(func() { flushEach(others, nil) }) {
		mine = clients[len(others):]
	}
	flushEach(mine, nil)
}
