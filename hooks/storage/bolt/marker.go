package bolt

import (
	"path/filepath"

	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// SetMarker implements kv.Marker.
func (s *Store) SetMarker(set bool) error { return space.SetMarker(filepath.Dir(s.path), set) }

// HasMarker implements kv.Marker.
func (s *Store) HasMarker() bool { return space.HasMarker(filepath.Dir(s.path)) }

var _ kv.Marker = (*Store)(nil)
