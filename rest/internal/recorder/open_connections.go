package recorder

import (
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/format"
)

const (
	openPrefix   = "connected/"
	lastAliveKey = "running"
)

// openConnections tracks the open connections, up to the limit for regular clients. It is a dataset, so that
// the next start can record how they ended even after a crash.
type openConnections struct {
	record func(*connectionEnd) // records a closed connection

	// stored maps client identifiers to the numbers of the connections that have a record in the notebook,
	// with 0 for those of the previous run. Only load and unsaved use it.
	stored map[string]uint64

	mu      sync.Mutex
	clients map[string]openConnection
	count   uint64 // number of connections so far
	stopped bool
}

// openConnection is a connection and its sequence number.
type openConnection struct {
	client *mqtt.Client
	number uint64
}

// lastAlive records when the broker was last known to be running.
type lastAlive struct {
	At      time.Time `json:"at"`
	Stopped bool      `json:"stopped,omitzero"` // by a clean shutdown
}

func newOpenConnections(end func(*connectionEnd)) *openConnections {
	return &openConnections{record: end, stored: make(map[string]uint64), clients: make(map[string]openConnection)}
}

func (o *openConnections) add(cl *mqtt.Client) {
	id := format.Truncate(cl.ID())
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.clients) < classLimits[regular] || o.clients[id].client != nil {
		o.count++
		o.clients[id] = openConnection{cl, o.count}
	}
}

func (o *openConnections) remove(cl *mqtt.Client) {
	id := format.Truncate(cl.ID())
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.clients[id].client == cl {
		delete(o.clients, id)
	}
}

// stop records that the open connections are closed by a clean shutdown.
func (o *openConnections) stop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stopped = true
}

// readLastAlive also returns the reason why the previous run's connections have ended.
func readLastAlive(book *mqtt.Notebook) (alive lastAlive, reason string, err error) {
	text, err := book.Get(lastAliveKey)
	_ = json.Unmarshal(text, &alive) // on error, each connection is recorded as closed at its start time
	if alive.Stopped {
		return alive, "the broker was shut down or restarted", err
	}
	return alive, "the broker exited without a clean shutdown, or another node took over", err
}

// load records the connections that the previous run left open as closed.
func (o *openConnections) load(book *mqtt.Notebook) error {
	alive, reason, err := readLastAlive(book)
	return errors.Join(err, readNotes(book, openPrefix, func(e *Connection) {
		if e.Reason = reason; alive.At.After(e.At) {
			e.At = alive.At
		}
		o.record(&connectionEnd{*e, reason})
		o.stored[e.ClientID] = 0
	}))
}

func (o *openConnections) unsaved() []mqtt.Note {
	o.mu.Lock()
	clients, alive := maps.Clone(o.clients), lastAlive{time.Now(), o.stopped}
	o.mu.Unlock()
	var notes []mqtt.Note
	if len(clients) > 0 {
		notes = append(notes, jsonNote(lastAliveKey, alive))
	}
	for id := range o.stored {
		if _, open := clients[id]; !open {
			delete(o.stored, id)
			notes = append(notes, mqtt.Note{Key: openPrefix + id})
		}
	}
	for id, p := range clients {
		if o.stored[id] != p.number {
			o.stored[id] = p.number
			e := viewConnection(p.client, nil)
			e.ConnectedAt = format.OptionalTime(p.client.ConnectedAt())
			notes = append(notes, jsonNote(openPrefix+id, &e))
		}
	}
	return notes
}
