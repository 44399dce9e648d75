// Package memberqueue identifies the sessions in which a member, up to release 0.8, has queued messages for another one.
// The program converts their records once, as docs/dev/migrations.md describes. To the server, they are then the queues
// of collectors that nobody has added.
package memberqueue

import "strings"

// ConvertedNotebook has a record once all member queues of a store have only plain messages.
const ConvertedNotebook = "members/converted"

// Prefix begins the ClientID of a member queue.
const Prefix = "linnet:member:"

// Is reports whether a ClientID is that of a member queue.
func Is(clientID string) bool { return strings.HasPrefix(clientID, Prefix) }
