package retry

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// TestStateIsReportedOnce goes through the ways of a system that one keeps trying.
func TestStateIsReportedOnce(t *testing.T) {
	t.Parallel()
	away, wrong := errors.New("it is away"), errors.New("incorrect password")
	synctest.Test(t, func(t *testing.T) {
		var s State
		began := time.Now()
		refuse := func(err error) bool { _, isNews := s.Refuse(err); return isNews }
		for i, step := range []struct {
			isNews, want bool
		}{
			{s.Down(away), true}, // it has never answered
			{s.Down(errors.New("it is away")), false},
			{s.Down(wrong), true},
			{s.Up(), true},
			{s.Up(), false},
			{s.Down(wrong), true}, // as it answered meanwhile
			{s.Up(), true},
			{refuse(wrong), true},
			{refuse(away), false},
			{s.Up(), false}, // it has answered all the time
			{s.Down(nil), true},
			{s.Down(nil), false},
			{s.Down(away), true},
			{refuse(wrong), false},
			{s.Down(away), false}, // a refusal between is none of its reasons
			{s.Down(nil), false},
		} {
			if step.isNews != step.want {
				t.Errorf("step %d: news %t, want %t", i, step.isNews, step.want)
			}
		}
		if now := s.Snapshot(); now.Reachable || !now.Since.Equal(began) || now.Err != nil || !now.ErrAt.IsZero() {
			t.Errorf("at the end: %+v", now)
		}
		<-time.After(refusalLogInterval + 1)
		if refused, isNews := s.Refuse(away); refused != 4 || !isNews {
			t.Errorf("later refusal %d, news %t", refused, isNews)
		}
		if now := s.Snapshot(); !errors.Is(now.Err, away) || !now.ErrAt.Equal(time.Now()) {
			t.Errorf("after it: %+v", now)
		}
	})
}

// TestPortIsNoNews has a system that is away in the same way each time, but for the port of
// this machine, which is another one for each attempt.
func TestPortIsNoNews(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"read tcp 192.0.2.1:%d->192.0.2.2:443: read: connection reset by peer",
		"read tcp [2001:db8::1]:%d->[2001:db8::2]:443: i/o timeout",
		"dial tcp: lookup example.com on 192.0.2.3:53: read udp 192.0.2.1:%d->192.0.2.3:53: i/o timeout",
	} {
		var s State
		for i := range 3 {
			if isNews := s.Down(fmt.Errorf(text, 40000+i)); isNews != (i == 0) {
				t.Errorf("attempt %d, %s: news %t", i, text, isNews)
			}
		}
		if !s.Down(errors.New("connection refused")) {
			t.Errorf("%s: another reason is no news", text)
		}
	}
}
