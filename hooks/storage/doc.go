// Package storage implements mqtt.Store on top of a key-value engine. It persists sessions, their queues,
// retained messages and notebooks. Writes go through one group committer, and queued messages are read on
// demand. The engines are in subpackages; most programs call the NewStore function of one of them and pass
// the result to mqtt.Options.Store.
//
// This package defines the records and their keys (docs/dev/store-format.md), and depends on engines only through
// the contract of package kv. Its guarantees hold with every engine, as package storagetest verifies.
package storage
