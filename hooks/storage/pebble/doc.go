// Package pebble is the default engine of Linnet's durable store: kv.KV over CockroachDB's Pebble.
//
// Pebble by itself exits the process when its write-ahead log cannot be written. Here the first failed write
// or sync permanently fails the handle instead: the fence (see fence.go) stops every Pebble goroutine from
// continuing, every call returns an error that matches kv.ErrFailed, and the store must be reopened, which
// kv.Committer does. Programs use NewStore; the rest is for that package and cmd/linnet/internal/serve.
package pebble
