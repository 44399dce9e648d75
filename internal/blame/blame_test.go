package blame

import "testing"

func TestVerdicts(t *testing.T) {
	var d *Destinations
	expect := func(name string, want Verdict) {
		t.Helper()
		if got := d.Judge(name); got != want {
			t.Fatalf("%s: got %d, want %d", name, got, want)
		}
	}
	expect("fixed", Outage)
	d = New(nil)
	d.Accepted("a", nil)
	expect("a", Outage)
	expect("new", MessageFault)
	d.record.SetBridge(new(Bridge))
	expect("a", Hold)
	expect("new", Hold)
}
