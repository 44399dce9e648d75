package alarms

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestOnlyAServerThatRefusesGetsLongPauses(t *testing.T) {
	t.Parallel()
	for failure, want := range map[error]int64{
		errors.New("wrong password"):               1,
		fmt.Errorf("%w: %w", errMailLogin, io.EOF): 1,

		fmt.Errorf("connect: %w", &net.OpError{Op: "dial", Err: errors.New("network is unreachable")}): 10,

		context.DeadlineExceeded: 10,
		io.EOF:                   10,
		io.ErrUnexpectedEOF:      10,

		&net.OpError{Op: "read", Err: errors.New("connection reset by peer")}: 10,
		&net.OpError{Op: "remote error", Err: errors.New("bad certificate")}:  1,
	} {
		synctest.Test(t, func(t *testing.T) {
			var attempts atomic.Int64
			send := func(context.Context, []apitypes.Alarm) error {
				attempts.Add(1)
				return failure
			}
			o := Options{Log: slog.New(slog.DiscardHandler), Channels: []Channel{{Name: "pager", Send: send}}}
			defer New(o, Crash(time.Now())).Watch(func([]apitypes.Alarm) {})()
			<-time.After(time.Hour + time.Second)
			attempts.Store(0)
			<-time.After(10 * time.Minute)
			if got := attempts.Load(); got != want {
				t.Errorf("%v: %d attempts in ten minutes, want %d", failure, got, want)
			}
		})
	}
}
