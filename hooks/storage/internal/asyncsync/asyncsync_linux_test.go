package asyncsync

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

// Every sync ends, whoever else wants one, and one of several at a time is done aside.
// It is not parallel, because another test could occupy the process's only queue throughout.
func TestData(t *testing.T) {
	var aside atomic.Int32
	var wg sync.WaitGroup
	for range 4 {
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = file.Close() }() // it has served
		wg.Go(func() {
			for range 50 {
				if _, err := file.WriteString("x"); err != nil {
					t.Error(err)
				}
				done, err := Data(file.Fd())
				if err != nil {
					t.Error(err)
				}
				if done {
					aside.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if err := new(queue).open(); err != nil {
		t.Logf("this process may not sync aside: %v", err)
	} else if aside.Load() == 0 {
		t.Error("none was done aside")
	}
}

// What cannot be synced is left to the caller, who gets the kernel's answer then.
func TestDataOfAPipe(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = r.Close(), w.Close() }() // they have served
	if done, err := Data(w.Fd()); done || err != nil {
		t.Errorf("a pipe was synced: %v, %v", done, err)
	}
	if err := syscall.Fdatasync(int(w.Fd())); err == nil {
		t.Error("the kernel syncs pipes")
	}
}
