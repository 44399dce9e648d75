package alarms

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestCorrectedChannelSendsPendingNotifications(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		wrong := Channel{Name: "mail", Send: func(context.Context, []apitypes.Alarm) error { return errors.New("wrong password") }}
		l := New(Options{Log: slog.New(slog.DiscardHandler), Channels: []Channel{wrong}}, func() []apitypes.Alarm { return []apitypes.Alarm{{Name: "disk"}} })
		defer l.Watch(func([]apitypes.Alarm) {})()
		synctest.Wait()
		var sent []apitypes.Alarm
		l.SetChannels([]Channel{{Name: "mail", Send: func(_ context.Context, changes []apitypes.Alarm) error {
			sent = append(sent, changes...)
			return nil
		}}})
		if synctest.Wait(); len(sent) != 1 || sent[0].Name != "disk" {
			t.Errorf("the new channel sent %v", sent)
		}
	})
}

func TestFailingChannelRaisesAnAlarm(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"webhook", "mail"} {
		synctest.Test(t, func(t *testing.T) {
			wrong := Channel{Name: name, Send: func(context.Context, []apitypes.Alarm) error { return errors.New("404") }}
			l := New(Options{Log: slog.New(slog.DiscardHandler), Channels: []Channel{wrong}}, func() []apitypes.Alarm { return []apitypes.Alarm{{Name: "disk"}} })
			defer l.Watch(func([]apitypes.Alarm) {})()
			expect(t, l.Active, interval, "disk")
			expect(t, l.Active, time.Minute, "disk, "+name+" alarms."+name)
			l.SetChannels([]Channel{{Name: name, Send: func(_ context.Context, changes []apitypes.Alarm) error {
				if len(changes) != 1 || changes[0].Name != "disk" {
					t.Errorf("%s received %v", name, changes)
				}
				return nil
			}}})
			expect(t, l.Active, 2*clearDelay, "disk")
		})
	}
}
