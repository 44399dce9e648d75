package mqtt

import (
	"maps"
	"slices"
)

// inflightState is the state of a QoS 1 or 2 PUBLISH to a client.
type inflightState byte

const (
	unused     inflightState = iota
	unsent                   // carried over from an earlier connection, to be resent
	awaitAck                 // PUBLISH sent; awaiting PUBACK or PUBREC
	awaitRel                 // PUBREC arrived on an earlier connection; PUBREL must be resent
	awaitCmp                 // PUBREL sent; awaiting PUBCOMP
	awaitStore               // PUBREC arrived and is being stored; PUBREL follows
)

// window holds the deliveries in flight to one session, found by packet
// identifier. The client's own packet identifiers are a separate namespace
// [MQTT-2.2.1-5] and are not here.
type window struct {
	slots    []delivery // indexed by packetID modulo the length, a power of two
	used     int32
	nextID   uint16
	overflow map[uint16]*delivery // a few long-lived deliveries, moved out of slots to avoid collisions
	seq      uint64
}

const (
	firstSlots        = 4
	allSlots          = 1 << 16
	overflowThreshold = 1 << 10 // from this size on, a mostly empty window resolves collisions through overflow instead of growing
	maximumOverflow   = 1 << 10
	packetIDCount     = 1<<16 - 1 // number of packet identifiers
)

// add stores d under a free packet identifier and returns its slot, which is valid until the next add. It
// returns nil if all 65,535 identifiers are in use.
func (w *window) add(d delivery) *delivery {
	w.keepSparse()
	for range allSlots {
		w.nextID++
		if w.nextID == 0 {
			w.nextID = 1
		}
		if w.slot(w.nextID).state == unused {
			return w.put(d, w.nextID)
		}
	}
	return nil
}

// keepSparse grows a window that has no slots, or uses three quarters of them.
func (w *window) keepSparse() {
	if int(w.used)*4 >= len(w.slots)*3 && len(w.slots) < allSlots {
		w.grow()
	}
}

// put stores d under the identifier, whose slot is free.
func (w *window) put(d delivery, id uint16) *delivery {
	w.seq++
	d.packetID, d.seq = id, w.seq
	slot := w.slot(id)
	*slot = d
	w.used++
	return slot
}

// hasFree reports whether addDurable may use a packet identifier, and frees its slot if so. A client that
// leaves a few messages unacknowledged keeps receiving others, whose sequential identifiers soon collide with
// the slots of those few.
func (w *window) hasFree(id uint16) bool {
	w.keepSparse()
	if len(w.overflow) == 0 && w.slot(id).state == unused {
		return true
	}
	if w.find(id) != nil {
		return false
	}
	for w.slot(id).state != unused {
		if len(w.slots) < max(overflowThreshold, min(8*int(w.used), allSlots)) || !w.moveToOverflow(w.slot(id)) {
			w.grow()
		}
	}
	return true
}

// moveToOverflow frees the slot of d, unless overflow is full.
func (w *window) moveToOverflow(d *delivery) bool {
	maps.DeleteFunc(w.overflow, func(_ uint16, old *delivery) bool { return old.state == unused })
	if len(w.overflow) == maximumOverflow {
		return false
	}
	if w.overflow == nil {
		w.overflow = make(map[uint16]*delivery)
	}
	moved := *d
	w.overflow[d.packetID] = &moved
	*d = delivery{}
	return true
}

// addDurable stores d under the packet identifier for its backlog sequence number. hasFree must have returned
// true for it.
func (w *window) addDurable(d delivery) *delivery {
	d.packetID = packetIDFor(d.seq)
	slot := w.slot(d.packetID)
	*slot = d
	w.used++
	return slot
}

// makeFree frees the slot for an unused identifier.
func (w *window) makeFree(id uint16) {
	if w.slots == nil {
		w.slots = make([]delivery, firstSlots)
	}
	for w.slot(id).state != unused && len(w.slots) < allSlots {
		w.grow()
	}
}

// restore stores d under the packet identifier that it had before the restart.
func (w *window) restore(d delivery, id uint16) {
	w.makeFree(id)
	w.put(d, id)
	w.nextID = id
}

func (w *window) slot(id uint16) *delivery { return &w.slots[int(id)&(len(w.slots)-1)] }

func (w *window) grow() {
	old := w.slots
	w.slots = make([]delivery, max(firstSlots, 2*len(old)))
	for i := range old {
		if old[i].state != unused {
			*w.slot(old[i].packetID) = old[i]
		}
	}
}

// find returns the delivery with the identifier, nil if there is none.
func (w *window) find(id uint16) *delivery {
	if w.used == 0 {
		return nil
	}
	if d := w.slot(id); d.state != unused && d.packetID == id {
		return d
	}
	if d := w.overflow[id]; d != nil && d.state != unused {
		return d
	}
	return nil
}

// all calls f for each delivery in flight, in no particular order.
func (w *window) all(f func(*delivery)) {
	for i := range w.slots {
		if w.slots[i].state != unused {
			f(&w.slots[i])
		}
	}
	for _, d := range w.overflow {
		if d.state != unused {
			f(d)
		}
	}
}

// remove frees the identifier of d.
func (w *window) remove(d *delivery) {
	*d = delivery{}
	w.used--
}

// ordered returns what is in flight in the order of first sending.
func (w *window) ordered() []*delivery {
	if w.used == 0 {
		return nil
	}
	list := make([]*delivery, 0, int(w.used))
	w.all(func(d *delivery) { list = append(list, d) })
	slices.SortFunc(list, func(a, b *delivery) int {
		if a.seq < b.seq {
			return -1
		}
		return 1
	})
	return list
}

// hasSeq reports whether the delivery with a backlog sequence number is in flight. That can be true even for a
// spilled one, since a canceled move rewinds the backlog.
func (w *window) hasSeq(seq uint64) bool {
	d := w.find(packetIDFor(seq))
	return d != nil && d.seq == seq
}
