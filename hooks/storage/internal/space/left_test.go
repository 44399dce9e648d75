package space

import (
	"errors"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

func TestLeft(t *testing.T) {
	for name, tt := range map[string]struct {
		reserve, maximum uint64
		freeErr          error
		want             int64 // negative if unknown
	}{
		"above the reserve":     {reserve: 100, want: 900},
		"no reserve":            {want: 1000},
		"below the reserve":     {reserve: 2000},
		"under the maximum":     {reserve: 100, maximum: 500, want: 200},
		"over the maximum":      {maximum: 200},
		"only a maximum":        {maximum: 5000, freeErr: errors.ErrUnsupported, want: 4700},
		"unknown free space":    {reserve: 100, freeErr: errors.ErrUnsupported, want: -1},
		"maximum beyond a disk": {maximum: 5000, want: 1000},
	} {
		g := NewGuard(Disk{
			Free:    func() (uint64, error) { return 1000, tt.freeErr },
			Reserve: func() (store, remove uint64) { return tt.reserve, 0 },
			Maximum: tt.maximum, Used: func() uint64 { return 300 },
		})
		if left, known := g.Left(); !known || left < 1<<40 {
			t.Errorf("%s: before the first check, %d bytes are left, which could end a session", name, left)
		}
		if err := g.Refuse(new(kv.Batch)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if left, known := g.Left(); left != tt.want || known != (tt.want >= 0) {
			t.Errorf("%s: got %d, %v; want %d", name, left, known, tt.want)
		}
	}
}
