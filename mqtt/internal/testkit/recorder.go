package testkit

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Recorder collects lines from several goroutines.
type Recorder struct {
	mu    sync.Mutex
	lines []string
}

func (d *Recorder) Add(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, fmt.Sprintf(format, args...))
}

func (d *Recorder) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.lines)
}

// Take returns what was collected and starts again.
func (d *Recorder) Take() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	lines := d.lines
	d.lines = nil
	return lines
}

func (d *Recorder) Expect(t *testing.T, want ...string) {
	t.Helper()
	got := d.Take()
	if slices.Equal(got, want) {
		return
	}
	t.Errorf("got %d lines, want %d", len(got), len(want))
	for i := range max(len(got), len(want)) {
		switch {
		case i >= len(got):
			t.Errorf("line %d: nothing, want %q", i, want[i])
		case i >= len(want):
			t.Errorf("line %d: %q, want nothing", i, got[i])
		case got[i] != want[i]:
			t.Errorf("line %d: %q, want %q", i, got[i], want[i])
		}
	}
}

// Write makes the recorder a log, and collects the filter that each line names.
func (d *Recorder) Write(b []byte) (int, error) {
	if _, filter, ok := strings.Cut(strings.TrimSpace(string(b)), "filter="); ok {
		d.Add("%s", filter)
	}
	return len(b), nil
}
