package stores

import (
	"errors"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

func TestMarkerSurvivesARestart(t *testing.T) {
	t.Parallel()
	for name, engine := range Engines {
		dir := t.TempDir()
		for _, want := range []bool{false, true, false} {
			s, err := storage.New(func() (kv.KV, error) { return engine.Open(dir) }, storage.Options{})
			if err != nil {
				t.Fatal(err)
			}
			got := s.HasMarker()
			if err := errors.Join(s.SetMarker(!want), s.Close()); err != nil || got != want {
				t.Errorf("%s: the marker is %t, want %t: %v", name, got, want, err)
			}
		}
	}
}
