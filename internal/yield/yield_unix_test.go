//go:build unix

package yield

import (
	"io"
	"testing"
	"time"
)

// A pause ends, leaves nothing in the pipe, and says when the next is due. Who runs meanwhile is
// the scheduler's choice: linnet bench wave measures that.
func TestPass(t *testing.T) {
	t.Parallel()
	p := New()
	if p == nil {
		t.Fatal("no Point")
	}
	defer p.Close()
	for range 100 {
		began := time.Now()
		p.next = time.Time{}
		if p.Pass(); p.next.Sub(began) < yieldInterval {
			t.Fatalf("the next pause is due after %v", p.next.Sub(began))
		}
	}
	later := time.Now().Add(time.Hour)
	p.next = later
	if p.Pass(); !p.next.Equal(later) {
		t.Error("it pauses before its time")
	}
	p.w.Close()
	if left, err := io.ReadAll(p.r); len(left) > 0 || err != nil {
		t.Errorf("%d bytes are left, %v", len(left), err)
	}
	p.Close()
	p.next = time.Time{}
	p.Pass() // returns
	(*Point)(nil).Pass()
}
