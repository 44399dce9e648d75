package badger

import (
	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// SetMarker implements kv.Marker.
func (s *Store) SetMarker(set bool) error { return space.SetMarker(s.dir, set) }

// HasMarker implements kv.Marker.
func (s *Store) HasMarker() bool { return space.HasMarker(s.dir) }

var _ kv.Marker = (*Store)(nil)
