package mosquittodb

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
)

// receivers records the recipients of each message. In the file, messages precede their recipients, so all of
// this is held until the second pass. Mosquitto may have queued tens of millions: a message takes 16 bytes
// here, and each recipient 32.
type receivers struct {
	messages []known    // in the order of their numbers, after expect
	all      []receiver // the first element stands for nobody
	ids      [][]uint32 // Subscription Identifiers: one list for all receivers that have the same
	idsAt    map[string]uint32
}

// known is a message.
type known struct {
	number uint64
	size   uint32
	last   uint32 // the last of its receivers in all, 0 if there is none
}

// receiver is one session's delivery of a message.
type receiver struct {
	place, total uint64 // as in mqtt.StoredReference
	session      uint32 // counted from 1; 0 means future subscribers: the message is retained
	ids          uint32
	before       uint32 // another receiver of the message in all
	qos          byte
	retain       bool
}

// add records a message. Call it only before expect.
func (im *receivers) add(number uint64, size int) {
	im.messages = append(im.messages, known{number: number, size: uint32(size)})
}

// expect makes room for n receivers.
func (im *receivers) expect(n int) {
	byNumber := func(a, b known) int { return cmp.Compare(a.number, b.number) }
	if !slices.IsSortedFunc(im.messages, byNumber) {
		slices.SortFunc(im.messages, byNumber)
	}
	im.all, im.ids, im.idsAt = make([]receiver, 1, n+1), make([][]uint32, 1), map[string]uint32{}
}

// find returns a message, nil if the file does not have it.
func (im *receivers) find(number uint64) *known {
	i, found := slices.BinarySearchFunc(im.messages, number, func(m known, number uint64) int { return cmp.Compare(m.number, number) })
	if !found {
		return nil
	}
	return &im.messages[i]
}

// give adds a receiver of a message. It may be changed until the next is added.
func (im *receivers) give(m *known, to receiver) *receiver {
	to.before, m.last = m.last, uint32(len(im.all))
	im.all = append(im.all, to)
	return &im.all[m.last]
}

// of returns the receivers of a message, the last one first.
func (im *receivers) of(m *known) iter.Seq[*receiver] {
	return func(yield func(*receiver) bool) {
		for i := m.last; i != 0 && yield(&im.all[i]); i = im.all[i].before {
		}
	}
}

// shared returns the index of a list in the ids field.
func (im *receivers) shared(ids []uint32) uint32 {
	if len(ids) == 0 {
		return 0
	}
	text := fmt.Sprint(ids)
	at, known := im.idsAt[text]
	if !known {
		at = uint32(len(im.ids))
		im.ids, im.idsAt[text] = append(im.ids, ids), at
	}
	return at
}
