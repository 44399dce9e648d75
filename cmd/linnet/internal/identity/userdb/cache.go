package userdb

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"weak"
)

// cache holds the objects that are in use, so that decisions never read the store. A client refers to the node
// of its user, and a node to those of its roles and groups. The cache itself refers to them weakly, so the
// garbage collector removes the nodes that no client needs.
type cache struct {
	settings *node

	// states guards the state of all nodes, so that a commit changes them together.
	states sync.RWMutex

	mu    sync.Mutex
	nodes map[string]weak.Pointer[node]
}

// node is a name that is in use, whether or not an object has it.
type node struct {
	key   string
	state *state
}

// state is one version of an object, prepared for evaluation. It is immutable.
type state struct {
	*record       // nil if the object does not exist or cannot be read
	err     error // why it cannot be read
	key     string
	rules   ruleList

	roles, groups, anonymous, common, enforced []edge

	oldHint atomic.Uint32 // see Backend.verify
}

// edge is a link to a node.
type edge struct {
	node *node
	id   uint64
}

// target returns the state that an edge leads to, or nil if that was deleted. The caller holds cache.states.
func (e edge) target() *state {
	if s := e.node.state; s.err != nil || s.record != nil && s.id == e.id {
		return s
	}
	return nil
}

// newState prepares a stored record. nodeOf returns the nodes of its links.
func newState(key string, raw []byte, nodeOf func(key string) (*node, error)) (*state, error) {
	r, err := decode(key, raw)
	s := &state{record: r, key: key}
	if r == nil {
		return s, err
	}
	s.rules = compile(key, r.Rules)
	edges := [...]*[]edge{&s.roles, &s.groups, &s.anonymous, &s.common, &s.enforced} // in the order of linkLists
	for i, list := range r.linkLists() {
		for _, l := range *list.links {
			n, err := nodeOf(list.kind.prefix() + l.Name)
			if err != nil {
				return nil, err
			}
			*edges[i] = append(*edges[i], edge{n, l.ID})
		}
	}
	return s, nil
}

// node returns the node for a key, and loads it if necessary.
func (db *DB) node(key string) (*node, error) {
	if n := db.cache.find(key); n != nil {
		return n, nil
	}
	db.view.RLock()
	defer db.view.RUnlock()
	return db.nodeLocked(key)
}

// nodeLocked is like node. The caller holds db.view, so that no commit can miss the new node.
func (db *DB) nodeLocked(key string) (*node, error) {
	if n := db.cache.find(key); n != nil {
		return n, nil
	}
	raw, err := db.getLocked(key)
	if err != nil {
		return nil, err
	}
	s, err := newState(key, raw, db.nodeLocked)
	if err != nil {
		return nil, err
	}
	n := db.cache.add(&node{key, s})
	db.rechecks.expireAt(s.expires())
	return n, nil
}

// reloadLocked updates nodes from the store, and reports whether any has changed. A node that cannot be read
// fails its decisions until maintenance has reloaded it. The caller holds db.view for writing.
func (db *DB) reloadLocked(nodes []*node) (changed bool) {
	next := map[*node]*state{}
	for _, n := range nodes {
		raw, err := db.getLocked(n.key)
		version, _ := header(raw)
		if old := n.state; err == nil && old.err == nil && (old.record == nil && raw == nil || old.record != nil && old.version == max(version, initialVersion)) {
			continue
		}
		if err == nil {
			next[n], err = newState(n.key, raw, db.nodeLocked)
		}
		if err != nil {
			next[n] = &state{key: n.key, err: err}
			db.markUnsure()
		}
	}
	db.cache.states.Lock()
	for n, s := range next {
		n.state = s
	}
	db.cache.states.Unlock()
	for _, s := range next {
		db.rechecks.expireAt(s.expires())
	}
	return len(next) > 0
}

// expires returns when a user or its old password expires next. If neither does, the result is zero or in the past.
func (s *state) expires() time.Time {
	if s.record == nil {
		return time.Time{}
	}
	if until := s.Old.validUntil(); !until.IsZero() && (until.Before(s.Expires) || !s.Expires.After(time.Now())) {
		return until
	}
	return s.Expires
}

func (c *cache) stateOf(n *node) *state {
	c.states.RLock()
	defer c.states.RUnlock()
	return n.state
}

func (c *cache) find(key string) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[key].Value()
}

// add inserts a node, unless there is one for its key, and returns the one in the cache.
func (c *cache) add(n *node) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	if other := c.nodes[n.key].Value(); other != nil {
		return other
	}
	if c.nodes == nil {
		c.nodes = map[string]weak.Pointer[node]{}
	}
	c.nodes[n.key] = weak.Make(n)
	// The cleanup must not keep the cache alive, because the cache keeps the settings alive.
	self := weak.Make(c)
	runtime.AddCleanup(n, func(key string) {
		if c := self.Value(); c != nil {
			c.forget(key)
		}
	}, n.key)
	return n
}

func (c *cache) forget(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes[key].Value() == nil {
		delete(c.nodes, key)
	}
}

// inUse returns the nodes for the keys of a map, or all nodes.
func (c *cache) inUse(keys map[string][]byte, all bool) (nodes []*node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	add := func(p weak.Pointer[node]) {
		if n := p.Value(); n != nil {
			nodes = append(nodes, n)
		}
	}
	if all {
		for _, p := range c.nodes {
			add(p)
		}
		return nodes
	}
	for key := range keys {
		add(c.nodes[key])
	}
	return nodes
}

func (c *cache) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.nodes)
}
