package kv

import "errors"

// Marker is a storage engine with one durable bit that can be set on a full disk. Only engines with a directory have one.
type Marker interface {
	SetMarker(set bool) error
	// HasMarker also returns true if the bit cannot be read.
	HasMarker() bool
}

// SetMarker sets or clears the bit of a Marker. For another engine, it returns errors.ErrUnsupported.
func SetMarker(engine KV, set bool) error {
	if m, ok := engine.(Marker); ok {
		return m.SetMarker(set)
	}
	return errors.ErrUnsupported
}

// HasMarker reports whether an engine is a Marker whose bit is set.
func HasMarker(engine KV) bool {
	m, ok := engine.(Marker)
	return ok && m.HasMarker()
}
