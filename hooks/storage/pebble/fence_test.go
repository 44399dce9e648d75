package pebble

import (
	"bytes"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble answers a read error in a compaction by trying again at once, so an abandoned handle must not see one.
func TestAbandonedHandleStopsReading(t *testing.T) {
	f := newFence(Options{FS: vfs.NewMem(), Dir: "/"})
	table, err := f.Create("/table", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	f.abandon()
	for name, call := range map[string]func(){
		"Open":    func() { _, _ = f.Open("/table") },
		"OpenDir": func() { _, _ = f.OpenDir("/") },
		"Read":    func() { _, _ = table.Read(make([]byte, 1)) },
		"ReadAt":  func() { _, _ = table.ReadAt(make([]byte, 1), 0) },
		"Stat":    func() { _, _ = table.Stat() },
	} {
		if !blocksForever(t, call) {
			t.Errorf("%s returned", name)
		}
	}
}

// blocksForever waits until call has returned, or has reached an empty select statement.
func blocksForever(t *testing.T, call func()) bool {
	t.Helper()
	stack, returned := make(chan []byte), make(chan struct{})
	go func() {
		stack <- debug.Stack()
		call()
		close(returned)
	}()
	goroutine, _, _ := bytes.Cut(<-stack, []byte("["))
	for {
		select {
		case <-returned:
			return false
		default:
			runtime.Gosched()
		}
		var all bytes.Buffer
		if err := pprof.Lookup("goroutine").WriteTo(&all, 2); err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(all.Bytes(), []byte(string(goroutine)+"[select (no cases)")) {
			return true
		}
	}
}
