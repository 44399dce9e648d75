package main

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
)

// The audit repeats the reason at the end of the output, which may be all that is left of a long log.
func TestReasonOfATimeoutSaysWhereTheTestWaits(t *testing.T) {
	t.Parallel()
	const (
		hung   = "goroutine 7 [sync.WaitGroup.Wait]:\np.TestHangs(0x1)\n\t/p/p_test.go:9\ntesting.tRunner(0x1, 0x2)\n\t/testing.go:1"
		queued = "goroutine 8 [chan receive]:\ntesting.(*T).Parallel(0x1)\n\t/testing.go:2\ntesting.tRunner(0x1, 0x2)\n\t/testing.go:1"
		other  = "goroutine 9 [select]:\np.serve()\n\t/p/p.go:3"
	)
	var events bytes.Buffer
	for _, e := range []event{
		{Action: "output", Package: "p", Test: "TestHangs", Output: strings.Join([]string{"panic: test timed out", other, hung, queued}, "\n\n")},
		{Action: "output", Package: "p", Output: "FAIL\tp\n"},
		{Action: failed, Package: "p"},
	} {
		if err := json.NewEncoder(&events).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	p := &progress{out: &printer{w: io.Discard}}
	if err := p.read(&events); err != nil {
		t.Fatal(err)
	}
	if want := "FAIL\tp\n" + hung; len(p.results) != 1 || p.results[0].Reason != want {
		t.Errorf("results = %+v, want the reason %q", p.results, want)
	}
}
