package mqtt

import (
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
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

// memoryUsage is what waiting messages count against the memory budget.
func (dm *delayedMessages) memoryUsage() int64 {
	dm.mu.Lock()
	defer dm.mu.Unlock()
	held := dm.stats.Messages * delayedOverhead
	if !dm.bucket.Durable() {
		held += dm.stats.Bytes
	}
	return held
}

// checkLimitsLocked returns why there is no room for an entry, or nil.
func (dm *delayedMessages) checkLimitsLocked(entry *delayedEntry) error {
	limits, own := &dm.server.options.Capabilities, dm.byOwner[entry.owner]
	memory := (dm.stats.Messages + 1) * delayedOverhead
	if !dm.bucket.Durable() {
		memory += dm.stats.Bytes + entry.size
	}
	switch budget := dm.server.options.MemoryBudget; {
	case dm.stats.Messages >= int64(limits.MaximumDelayedMessages) || dm.stats.Bytes+entry.size > limits.MaximumDelayedBytes:
		return protocolErrorf(packets.ErrQuotaExceeded, "no room for another delayed message: the limits are %d messages and %d bytes",
			limits.MaximumDelayedMessages, limits.MaximumDelayedBytes)
	case budget > 0 && (memory > budget/2 || dm.server.memoryTight.Load()): // they alone must not shut clients out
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
func (dm *delayedMessages) admit(entry *delayedEntry, date time.Time) error {
	now := dm.server.clock.WallNow()
	dm.mu.Lock()
	defer dm.mu.Unlock()
	if err := dm.checkLimitsLocked(entry); err != nil {
		dm.stats.Refused++
		return err
	}
	entry.id = max(dm.lastID+1, clock.Microseconds(now)) // so that no ID of an earlier run comes again
	entry.key = string(bucket.AppendOrdered(bucket.AppendOrdered(nil, clock.Nanoseconds(date)), entry.id))
	dm.addLocked(entry)
	return nil
}

func (dm *delayedMessages) addLocked(entry *delayedEntry) {
	dm.byID[entry.id], dm.lastID = entry, max(dm.lastID, entry.id)
	dm.countLocked(entry, 1)
}

func (dm *delayedMessages) removeLocked(entry *delayedEntry) {
	delete(dm.byID, entry.id)
	dm.countLocked(entry, -1)
	if entry.postponements > 0 {
		dm.stats.Postponed--
	}
}

func (dm *delayedMessages) countLocked(entry *delayedEntry, sign int64) {
	dm.stats.Messages += sign
	dm.stats.Bytes += sign * entry.size
	own := dm.byOwner[entry.owner]
	own.messages, own.bytes = own.messages+sign, own.bytes+sign*entry.size
	if dm.byOwner[entry.owner] = own; own.messages == 0 {
		delete(dm.byOwner, entry.owner)
	}
}
