package edge

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/socket"
)

// parkable is a transport whose socket can wait in a poller.
type parkable interface {
	Park(poller *socket.Poller, register func(fd int32, again bool) (generation uint32)) error
	Unpark() error
}

// Pollers watch the sockets of idle clients, so that those need no goroutine. One set serves all links of a process.
type Pollers struct {
	all  []*poller
	next atomic.Uint32
	wg   sync.WaitGroup
}

// poller is one epoll instance and its goroutine.
type poller struct {
	*socket.Poller

	mu         sync.Mutex
	clients    map[int32]registration // by file descriptor
	generation uint32
}

// registration says which client waits on a descriptor. Events carry the generation, since descriptors are reused.
type registration struct {
	client     *client
	generation uint32
}

// coresPerPoller is how many cores one poller can keep busy.
const coresPerPoller = 4

// NewPollers starts the pollers. It returns nil on a system that has none.
func NewPollers() (*Pollers, error) {
	ps := new(Pollers)
	for range (runtime.GOMAXPROCS(0) + coresPerPoller - 1) / coresPerPoller {
		epoll, err := socket.NewPoller()
		if epoll == nil {
			ps.Close()
			return nil, err
		}
		p := &poller{Poller: epoll, clients: map[int32]registration{}}
		ps.all = append(ps.all, p)
		ps.wg.Go(p.run)
	}
	return ps, nil
}

// Close stops the pollers. ps may be nil.
func (ps *Pollers) Close() {
	if ps == nil {
		return
	}
	for _, p := range ps.all {
		p.Close()
	}
	ps.wg.Wait()
}

// park has a poller wake the client when its socket has input, and reports whether that worked. c.mu is held.
func (ps *Pollers) park(c *client, t parkable) bool {
	if c.poller == nil {
		c.poller = ps.all[ps.next.Add(1)%uint32(len(ps.all))]
	}
	p := c.poller
	return t.Park(p.Poller, func(fd int32, _ bool) uint32 {
		p.mu.Lock()
		defer p.mu.Unlock()
		if c.fd != fd {
			p.removeLocked(c)
		}
		p.generation++
		c.fd, p.clients[fd] = fd, registration{c, p.generation}
		return p.generation
	}) == nil
}

// remove forgets a client. p may be nil.
func (p *poller) remove(c *client) {
	if p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.removeLocked(c)
	}
}

func (p *poller) removeLocked(c *client) {
	if p.clients[c.fd].client == c {
		delete(p.clients, c.fd)
	}
}

// run wakes clients until the poller is closed or fails. It then wakes all, which keep their goroutines from then on.
func (p *poller) run() {
	_ = p.Wait(func(fd int32, generation uint32) { // after an error the clients are served without the poller
		p.mu.Lock()
		r := p.clients[fd]
		p.mu.Unlock()
		if r.client != nil && r.generation == generation {
			r.client.wake()
			runtime.Gosched() // the runtime starts the newest goroutine first, which would reorder the clients
		}
	})
	p.Close()
	p.mu.Lock()
	all := p.clients
	p.clients = map[int32]registration{}
	p.mu.Unlock()
	for _, r := range all {
		r.client.wake()
	}
}
