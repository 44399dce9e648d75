// Package history stores published messages, so that they can be read later in time order. It owns the storage
// format, the order of messages and retention. Package mqtt decides what is appended and delivers what is read.
//
// A [Set] holds all histories of a server, in one bucket. Each message gets a sequence timestamp ([Time]) that is
// strictly increasing across the Set. Appending takes two calls, so that the record can be part of the publisher's
// own commit:
//
//  1. [History.Append] assigns the timestamp and returns the record, which the caller writes.
//  2. [History.Committed] reports the result.
//
// Commits can finish out of order, so a [Reader] first waits until all timestamps that it covers are committed. No
// message can then appear behind it, and a subscriber can switch from the history to live messages without a gap.
//
// The files are:
//
//	set.go        appending, and pending commits
//	time.go       timestamps, and a clock that was ahead
//	records.go    segments and the storage format
//	reader.go     queries, and the last messages of each topic
//	iterator.go   merging segments in time order
//	retention.go  limits, compaction and deletion
//	usage.go      the size of each tenant's messages
package history
