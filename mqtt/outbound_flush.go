package mqtt

import (
	"runtime"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/socket"
)

// touchLocked notes a receiver for the flush. c.out.mu is held.
func (r *router) touchLocked(c *Client) {
	if c.out.lastRouter != r {
		c.out.lastRouter = r
		r.touched = append(r.touched, c)
	}
}

// touchAndUnlock notes a receiver for the flush and unlocks its queue; one that
// has a lot queued is flushed at once.
func (r *router) touchAndUnlock(c *Client) {
	o := &c.out
	r.touchLocked(c)
	much := o.pending >= r.server.options.ClientNetWriteBufferSize-buffer.Small && !o.writing
	o.mu.Unlock()
	if much {
		c.flushFor(r)
	}
}

// flushIfLarge flushes a receiver that has a lot queued.
func (r *router) flushIfLarge(c *Client) {
	c.out.mu.Lock()
	r.touchAndUnlock(c)
}

// flush writes what the touched receivers have queued, without blocking, and
// commits the counters.
func (r *router) flush() {
	r.sendAllBatches()
	r.closeAckGroup()
	if len(r.touched) >= coalesceMinimum && !r.hasBorrowers { // a goroutine that writes for others copies lent payloads
		r.server.coalescer.flush(r.server, r.touched, r.offloadsWrites())
	} else {
		flushEach(r.touched, r)
	}
	r.hasBorrowers = false
	clear(r.copies)
	clear(r.touched)
	r.touched = r.touched[:0]
	r.server.stats.add(r.shard, &r.traffic)
	r.flushWatchTally()
}

// batchedWrite writes to several sockets with one system call.
type batchedWrite struct {
	clients []*Client
	batch   socket.Batch // one write for each client
}

var batchedWritePool = sync.Pool{New: func() any { return new(batchedWrite) }}

const (
	// batchedWriteSize is the number of clients per joint write. The first waits for
	// the last.
	batchedWriteSize = 32
	// batchedWriteBytes is the most bytes a client may have queued for a joint write
	// to pay off.
	batchedWriteBytes = 4 << 10
)

// flushEach flushes clients, to some of whom r may have lent something.
func flushEach(clients []*Client, r *router) {
	if len(clients) < 2 { // as after most batches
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

// add reports false if c must be written to separately.
func (w *batchedWrite) add(c *Client, l output) bool {
	if l.external != nil || len(l.buf) > batchedWriteBytes || !w.batch.Add(c.transport, l.buf) {
		return false
	}
	w.clients = append(w.clients, c)
	return true
}

// write performs the writes that were added. What a socket does not take is
// left to a writer.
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

// flushCoalescer writes for publishers whose batch touched many receivers. They
// list those receivers, each once, and one of them writes for all: what others
// append meanwhile to a receiver that is still on the list leaves in the same
// write. Without it a receiver of ten publishers gets ten small writes.
type flushCoalescer struct {
	mu      sync.Mutex
	list    []*Client
	next    int // of list: whose turn it is
	writers int // goroutines that write what is listed
}

const (
	// coalesceMinimum is how many receivers a batch must have touched for them to
	// be listed. Fewer are written to at once.
	coalesceMinimum = 8
	// coalesceMaximum bounds how many may be listed before a batch adds its own. A
	// publisher that finds more writes to its receivers itself, which holds it up.
	coalesceMaximum = 4096
	// coalesceChunk is how many receivers a writer takes from the list at a time.
	coalesceChunk = 16
)

// flush gets the clients' queues written, by the caller or by an active writer.
// It uses the slice. A caller that is urgent starts a writer instead of being one.
func (j *flushCoalescer) flush(s *Server, clients []*Client, urgent bool) {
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
	if budget := j.add(clients[:n]); budget > 0 && (urgent || j.write(budget)) && !s.spawn(j.writeAll) {
		j.writeAll() // the server stops; what was sent before is to arrive
	}
}

func (j *flushCoalescer) full() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.list)-j.next >= coalesceMaximum
}

// add lists the clients. If the budget it returns is above 0, the caller must
// write to that many listed clients.
func (j *flushCoalescer) add(clients []*Client) (budget int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.list)+len(clients) > cap(j.list) && j.next >= len(j.list)/2 { // a busy list is never empty
		j.list, j.next = slices.Delete(j.list, 0, j.next), 0
	}
	j.list = append(j.list, clients...)
	if j.writers >= max(1, runtime.GOMAXPROCS(0)/2) { // the other processors are for publishers
		return 0
	}
	if budget = len(j.list) - j.next; budget > 0 {
		j.writers++
	}
	return budget
}

// write writes to listed clients: to about budget of them, then it returns true
// and the caller must see to the rest; false when the list is empty.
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

// take moves the clients whose turn it is to turn, at most budget of them, and
// returns how many they are. If the list is empty the caller writes no more.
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

// enlist notes that the connection is on the list of receivers to write to, and
// reports whether it was not.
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

// parallelFlushMinimum is the number of clients at which two goroutines share the writing.
const parallelFlushMinimum = 8

// flushAll gets the clients' queues written. If there are many, the last ones do not
// wait for all the others: they are likely to wait for nothing else.
func (s *Server) flushAll(clients []*Client) {
	mine, others := clients, clients[:len(clients)/2]
	if len(clients) >= parallelFlushMinimum && s.spawn(func() { flushEach(others, nil) }) {
		mine = clients[len(others):]
	}
	flushEach(mine, nil)
}
