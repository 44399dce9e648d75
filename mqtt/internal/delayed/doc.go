// Package delayed schedules the messages that are published to $delayed/. It owns their records, limits and
// retries; package mqtt authorizes and routes them, through [Host]. A message goes through these steps:
//
//  1. [Scheduler.Admit] checks the limits and returns a record, which the caller writes in the publisher's commit.
//  2. [Scheduler.Committed] adds it to the schedule, a heap in memory that holds no payloads.
//  3. When it is due, [Scheduler.Run] reads the record and publishes the message. That commit also writes a marker
//     record, so that a restart does not publish the message again.
//  4. A later commit deletes the record and the marker. If step 3 deleted the record itself, and its commit had an
//     unknown outcome and was rolled back, the message would be lost.
//
// A due message that cannot be published yet, for example because a queue is full, is postponed. So are the later
// messages from its client to its topic, which keeps them in order.
//
// scheduler.go has the schedule and the limits, publish.go steps 3 and 4, and record.go the storage format.
package delayed
