package tcpprogress

import "testing"

func TestOnlyAMovingBacklogIsProgress(t *testing.T) {
	t.Parallel()
	var w Watch
	for _, step := range []struct {
		name               string
		now                sample
		sending, receiving bool
	}{
		{"a ping is acknowledged", sample{acked: 2, received: 2}, false, false},
		{"a small message is in flight", sample{backlog: 200, acked: 400, received: 4}, false, false},
		{"an upload moves", sample{backlog: 90_000, acked: 10_000, received: 4}, true, false},
		{"it stalls", sample{backlog: 90_000, acked: 10_000, received: 4}, false, false},
		{"it ends", sample{acked: 100_000, received: 4}, true, false},
		{"another ping is acknowledged", sample{acked: 100_002, received: 4}, false, false},
		{"a download moves", sample{acked: 100_002, received: 5000}, false, true},
		{"the socket is closed", sample{}, false, false},
	} {
		if p := w.advance(step.now); p.Sending != step.sending || p.Receiving != step.receiving {
			t.Errorf("%s: %+v", step.name, p)
		}
	}
}
