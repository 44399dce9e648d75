package blame

import "testing"

func TestVerdicts(t *testing.T) {
	d := New(nil)
	d.record.SetGate(func(any, uint64, bool) error { return nil })
	expect := func(name string, want Verdict) {
		t.Helper()
		if got := d.Judge(name); got != want {
			t.Fatalf("%s: got %d, want %d", name, got, want)
		}
	}
	expect("a", MessageFault)
	d.Accepted("a")
	expect("a", Hold)
	expect("new", Hold) // nothing shows that the target works
	d.Accepted("b")
	expect("new", MessageFault)
	expect("a", Hold)
}
