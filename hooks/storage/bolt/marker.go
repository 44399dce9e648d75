package bolt

import (
	"path/filepath"

	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/internal/hookext"
)

// SetMarker implements storage.Store.SetMarker.
func (s *Store) SetMarker(set bool) error { return space.SetMarker(filepath.Dir(s.path), set) }

// HasMarker implements storage.Store.HasMarker.
func (s *Store) HasMarker() bool { return space.HasMarker(filepath.Dir(s.path)) }

var _ hookext.MarkerStore = (*Store)(nil)
