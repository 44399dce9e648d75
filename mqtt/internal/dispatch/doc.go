// Package dispatch is the scheduler of a consumer group. It decides which worker gets which message, and tells a poison
// message from an outage. It knows no session, lock, goroutine or clock: it reaches its surroundings through [Queue] and
// [Connection], and the time is an argument. Only package mqtt uses it. Its promise:
//
//   - Each admitted message is finished or moved exactly once. Unless it expires or its queue is deleted, that happens only
//     after a worker has acknowledged it, it was sent at QoS 0 or 2, or it is a stored dead letter.
//   - The unacknowledged messages of a key are with at most one worker, and no message is sent before the earlier ones of
//     its key are finished, dead letters, or with the same worker.
//   - An outage of any length dead-letters nothing. Afterward, the workers are back at their full rate within a few rounds.
//   - A poison message holds up only its own key. It becomes a dead letter once enough connections have failed at it
//     after acknowledging other messages.
//   - With [Options.DeadLetterBlocking], it does so without other messages too. An outage then dead-letters at most one
//     message for each of a series of doubling pauses.
//
// None of its state is stored. After a restart, a new Scheduler reads the queue from its beginning.
//
//	queue.go      what the scheduler needs from its caller, and what it reports
//	scheduler.go  the steps of a pass, and reading ahead
//	worker.go     workers that join and leave
//	lanes.go      the messages that have been taken, by key
//	assign.go     choosing a worker
//	poison.go     telling a poison message from an outage
//	blocking.go   dead letters without evidence
//	retry.go      what workers get while messages fail
//	failing.go    reporting and skipping failing messages
package dispatch
