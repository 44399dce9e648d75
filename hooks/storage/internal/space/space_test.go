package space

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

func storing(bytes int) *kv.Batch {
	var b kv.Batch
	b.Put([]byte("k"), make([]byte, bytes))
	return &b
}

func removing() *kv.Batch {
	var b kv.Batch
	b.Delete([]byte("k"))
	return &b
}

func TestRefuse(t *testing.T) {
	t.Parallel()
	const free = 1000
	broken := errors.New("no answer")
	for _, test := range []struct {
		name     string
		disk     Disk
		err      error // of Free
		batch    *kv.Batch
		want     error
		reserves [2]uint64
	}{
		{name: "room", batch: storing(100), reserves: [2]uint64{800, 200}},
		{name: "the batch itself counts", batch: storing(300), reserves: [2]uint64{800, 200}, want: kv.ErrNoSpace},
		{name: "and each copy of it", disk: Disk{Copies: 3}, batch: storing(100), reserves: [2]uint64{800, 200}, want: kv.ErrNoSpace},
		{name: "a removal below the reserve", batch: removing(), reserves: [2]uint64{2000, 200}},
		{name: "a removal with too little for it", batch: removing(), reserves: [2]uint64{2000, 1000}, want: kv.ErrNoSpace},
		{name: "no reserve", batch: storing(5000)},
		{name: "nobody knows", err: errors.ErrUnsupported, batch: storing(5000), reserves: [2]uint64{800, 200}},
		{name: "a disk that does not answer", err: broken, batch: removing(), reserves: [2]uint64{800, 200}, want: broken},
		{name: "the maximum", disk: Disk{Maximum: 50}, batch: storing(1), want: kv.ErrNoSpace},
		{name: "a removal beyond the maximum", disk: Disk{Maximum: 50}, batch: removing()},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			d := test.disk
			d.Free = func() (uint64, error) { return free, test.err }
			d.Reserve = func() (store, remove uint64) { return test.reserves[0], test.reserves[1] }
			d.Used = func() uint64 { return 100 }
			if err := NewGuard(d).Refuse(test.batch); !errors.Is(err, test.want) {
				t.Errorf("Refuse = %v, want %v", err, test.want)
			}
		})
	}
}

// A full store is compacted if something was removed, since nothing else gives space back.
func TestReclaim(t *testing.T) {
	t.Parallel()
	g := NewGuard(Disk{
		Free:    func() (uint64, error) { return 100, nil },
		Reserve: func() (store, remove uint64) { return 200, 0 },
	})
	refuse := func() {
		if err := g.Refuse(storing(1)); !errors.Is(err, kv.ErrNoSpace) {
			t.Errorf("Refuse = %v, want ErrNoSpace", err)
		}
	}
	refuse()
	if len(g.full) != 0 {
		t.Error("a store from which nothing was removed is to be compacted")
	}
	if err := g.Refuse(removing()); err != nil {
		t.Error(err)
	}
	refuse()
	ctx, cancel := context.WithCancel(t.Context())
	compacted := 0
	g.Reclaim(ctx, func(context.Context) { compacted++; cancel() })
	if compacted != 1 {
		t.Errorf("compacted %d times, want once", compacted)
	}
}

// Space is put aside only while much is free, however long ago the last batch came: others may
// have used the disk since.
func TestHold(t *testing.T) {
	t.Parallel()
	const reserve = 64 << 20
	var free, held uint64 // held: what was free then
	g := NewGuard(Disk{
		Free:    func() (uint64, error) { return free, nil },
		Reserve: func() (store, remove uint64) { return reserve, reserve / 4 },
		Hold:    func() { held = free },
	})
	for _, left := range []uint64{3 * reserve, reserve + 2*checkBytes} {
		free = left
		if err := g.Refuse(storing(checkBytes)); err != nil {
			t.Error(err)
		}
	}
	if held != 3*reserve {
		t.Errorf("put aside when %d bytes were free", held)
	}
}

func TestUsed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"a.log", "b.log", "c.table"} {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, 64<<10), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	logs, all := Used(dir, ".log"), Used(dir, "")
	if logs == 0 || all <= logs || Used(dir, ".none") != 0 || Used(filepath.Join(dir, "none"), "") != 0 {
		t.Errorf("the logs take %d bytes, all files %d", logs, all)
	}
}
