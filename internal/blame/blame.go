// Package blame decides for all bridge targets whether a missing or forbidden destination, such as a Kafka topic or a
// routing key, is the fault of a message or an outage.
//
// It is the message's fault only if the message has chosen the destination, and that destination has never accepted a
// message. Otherwise someone has changed the remote system, and the messages wait until it is repaired. So a client cannot
// block the others by naming a destination that does not exist.
package blame

import (
	"hash/maphash"
	"sync"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// maxDestinations bounds the memory, since clients may choose the names. Further destinations count as new.
const maxDestinations = 100_000

// Destinations remembers which destinations have accepted a message. It is safe for concurrent use.
type Destinations struct {
	fixed bool
	seed  maphash.Seed

	mu       sync.Mutex
	accepted map[uint64]struct{}
}

// NewDestinations returns an empty record for the destinations that a template names. With nil, each message names its own.
func NewDestinations(template *bridge.Template) *Destinations {
	fixed := false
	if template != nil {
		_, fixed = template.Constant()
	}
	return &Destinations{fixed: fixed, seed: maphash.MakeSeed(), accepted: map[uint64]struct{}{}}
}

// Accepted records that a destination has accepted a message.
func (d *Destinations) Accepted(name string) {
	if d.fixed {
		return
	}
	hash := maphash.String(d.seed, name)
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.accepted) < maxDestinations {
		d.accepted[hash] = struct{}{}
	}
}

// IsMessageFault reports whether a message is to blame for the refusal of its destination.
func (d *Destinations) IsMessageFault(name string) bool {
	if d.fixed {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	_, hasAccepted := d.accepted[maphash.String(d.seed, name)]
	return !hasAccepted
}
