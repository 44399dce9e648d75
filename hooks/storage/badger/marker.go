package badger

import "github.com/linnetmq/linnet/internal/hookext"

type markerHolder = hookext.MarkerHolder

var _ hookext.MarkerStore = (*Store)(nil)
