// Package retainsync makes the retained messages of all members converge.
//
// Each retained message has a version, and the highest version of a topic wins. Equal versions are decided by
// a fingerprint of the content. A deleted or expired message leaves a tombstone with its version, so that an
// older message from a member that missed the deletion cannot come back. [Replica] applies these rules.
//
// A retained message is forwarded to all members when it is published. Whatever a member misses, for any
// reason, is repaired by anti-entropy: one member sends a [Digest], and the other replies with its messages
// and tombstones in the partitions that differ. The same mechanism fills a new member.
//
// The messages themselves stay in the server's retained tree, which this package reads through [Host].
package retainsync
