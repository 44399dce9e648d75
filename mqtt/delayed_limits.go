package mqtt

import (
	"time"

	"github.com/linnetmq/linnet/packets"
)

// delayedOwner is who a delayed message counts against: its publisher's user name or, without one, its
// ClientID. It is zero for the program's own messages.
type delayedOwner struct{ username, clientID string }

func delayedOwnerOf(clientID, username string, inline bool) delayedOwner {
	switch {
	case inline:
		return delayedOwner{}
	case username != "":
		return delayedOwner{username: username}
	}
	return delayedOwner{clientID: clientID}
}

// delayedUsage is what one owner has waiting.
type delayedUsage struct{ messages, bytes int64 }

// delayedOverhead estimates the memory of a waiting message apart from its record: the entry, and its
// publisher's detached values.
const delayedOverhead = 1 << 10

// heldMemory is what waiting messages count against the memory budget.
func (x *delayedMessages) heldMemory() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	held := x.stats.Messages * delayedOverhead
	if !x.book.Durable() {
		held += x.stats.Bytes
	}
	return held
}

// refusalLocked returns why there is no room for an entry, or nil.
func (x *delayedMessages) refusalLocked(entry *delayedEntry) error {
	limits, own := &x.server.options.Capabilities, x.byOwner[entry.owner]
	memory := (x.stats.Messages + 1) * delayedOverhead
	if !x.book.Durable() {
		memory += x.stats.Bytes + entry.size
	}
	switch budget := x.server.options.MemoryBudget; {
	case x.stats.Messages >= int64(limits.MaximumDelayedMessages) || x.stats.Bytes+entry.size > limits.MaximumDelayedBytes:
		return protocolErrorf(packets.ErrQuotaExceeded, "no room for another delayed message: the limits are %d messages and %d bytes",
			limits.MaximumDelayedMessages, limits.MaximumDelayedBytes)
	case budget > 0 && (memory > budget/2 || x.server.memoryTight.Load()): // they alone must not shut clients out
		return protocolErrorf(packets.ErrQuotaExceeded, "no room for another delayed message in the memory budget")
	case entry.owner == delayedOwner{}:
	case limits.MaximumDelayedMessagesPerPublisher > 0 && own.messages >= int64(limits.MaximumDelayedMessagesPerPublisher):
		return protocolErrorf(packets.ErrQuotaExceeded, "this publisher has reached its limit of %d delayed messages", limits.MaximumDelayedMessagesPerPublisher)
	case limits.MaximumDelayedBytesPerPublisher > 0 && own.bytes+entry.size > limits.MaximumDelayedBytesPerPublisher:
		return protocolErrorf(packets.ErrQuotaExceeded, "this publisher has reached its limit of %d bytes of delayed messages", limits.MaximumDelayedBytesPerPublisher)
	}
	return nil
}

// admit gives an entry its ID and its key, or refuses it.
func (x *delayedMessages) admit(entry *delayedEntry, date time.Time) error {
	now := x.server.clock.lasting()
	x.mu.Lock()
	defer x.mu.Unlock()
	if err := x.refusalLocked(entry); err != nil {
		x.stats.Refused++
		return err
	}
	entry.id = max(x.lastID+1, microsecondsOf(now)) // so that no ID of an earlier run comes again
	entry.key = string(appendOrdered(appendOrdered(nil, nanosecondsOf(date)), entry.id))
	x.addLocked(entry)
	return nil
}

func (x *delayedMessages) addLocked(entry *delayedEntry) {
	x.byID[entry.id], x.lastID = entry, max(x.lastID, entry.id)
	x.countLocked(entry, 1)
}

func (x *delayedMessages) forgetLocked(entry *delayedEntry) {
	delete(x.byID, entry.id)
	x.countLocked(entry, -1)
	if entry.postponements > 0 {
		x.stats.Postponed--
	}
}

func (x *delayedMessages) countLocked(entry *delayedEntry, sign int64) {
	x.stats.Messages += sign
	x.stats.Bytes += sign * entry.size
	own := x.byOwner[entry.owner]
	own.messages, own.bytes = own.messages+sign, own.bytes+sign*entry.size
	if x.byOwner[entry.owner] = own; own.messages == 0 {
		delete(x.byOwner, entry.owner)
	}
}
