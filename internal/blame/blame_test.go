package blame

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestVerdicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New(nil)
		expect := func(name string, want Verdict) {
			t.Helper()
			if got := d.Judge(name); got != want {
				t.Fatalf("%s: got %d, want %d", name, got, want)
			}
		}
		waitForRepair := func(name string) {
			t.Helper()
			for range RepairTime / MaxPause {
				expect(name, Outage)
				<-time.After(MaxPause)
			}
		}
		for _, name := range []string{"a", "b", "c"} {
			expect(name, MessageFault)
			d.Accepted(name)
		}
		waitForRepair("a")
		expect("a", Unclear) // nothing works, however long that lasts
		d.Accepted("a")
		waitForRepair("a") // a repair has ended the first outage
		expect("b", Unclear)
		d.Accepted("c")
		expect("b", MessageFault) // without a wait of its own
		expect("b", MessageFault)
		expect("a", Unclear)
		<-time.After(3 * MaxPause)
		d.Accepted("b")
		expect("c", Outage)
	})
}
