package badger

import (
	"github.com/linnetmq/linnet/hooks/storage/internal/space"
	"github.com/linnetmq/linnet/internal/hookext"
)

// SetMarker implements storage.Store.SetMarker.
func (s *Store) SetMarker(set bool) error { return space.SetMarker(s.dir, set) }

// HasMarker implements storage.Store.HasMarker.
func (s *Store) HasMarker() bool { return space.HasMarker(s.dir) }

var _ hookext.MarkerStore = (*Store)(nil)
