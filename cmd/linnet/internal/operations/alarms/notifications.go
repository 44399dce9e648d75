package alarms

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	attemptsPerCheck = 10               // while a server refuses the content, which is halved each time
	sendTimeout      = 30 * time.Second // for the server that receives a notification
)

// errContentRefused marks the error of a server that blames the notification.
var errContentRefused = errors.New("the content was refused")

// Channel is a destination for alarm notifications, such as email.
type Channel struct {
	Name string
	// Send reports alarms that have begun or ended, in one notification.
	Send func(ctx context.Context, changes []apitypes.Alarm) error

	// test is like Send, but may run concurrently with it.
	test func(ctx context.Context, changes []apitypes.Alarm) error
	// followUp, if it is not nil, is called after each check. It retries the recipients that Send has not
	// reached although it reached others, and reports them.
	followUp func(ctx context.Context) error
	// rejected, if it is not nil, returns how many recipients get no notifications although others do.
	rejected func() int64
}

// Channels returns the configured channels for the named broker.
func Channels(cfg *config.Config, broker string) (all []Channel, err error) {
	if cfg.Mail.Server != "" {
		m, err := newMailer(&cfg.Mail, broker)
		if err != nil {
			return nil, err
		}
		all = append(all, Channel{Name: "mail", Send: m.send, test: m.test, followUp: m.followUp, rejected: m.rejected.Load})
	}
	if cfg.AlarmWebhook.URL != "" {
		w, err := newWebhook(&cfg.AlarmWebhook, broker)
		if err != nil {
			return nil, err
		}
		all = append(all, Channel{Name: "webhook", Send: w.send, test: w.send})
	}
	return all, nil
}

// SetChannels replaces the channels. Each takes over the pending notifications of the one with its name.
func (l *List) SetChannels(channels []Channel) {
	l.delivering.Lock()
	defer l.delivering.Unlock()
	l.senders.stop()
	l.mu.Lock()
	outboxes := make(map[string]*outbox)
	for _, c := range channels {
		if outboxes[c.Name] = l.Outboxes[c.Name]; outboxes[c.Name] != nil {
			continue
		}
		outboxes[c.Name] = &outbox{}
		for i := range l.All {
			l.All[i].Returns = 0 // the new channel knows of no flapping alarm
		}
	}
	l.channels, l.Outboxes = channels, outboxes
	l.mu.Unlock()
	if l.senders != nil {
		l.senders = l.startSenders()
		l.senders.wake()
	}
}

// senders are the goroutines that deliver notifications, one for each channel.
type senders struct {
	wakes   []chan struct{}
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// startSenders starts the senders of the current channels. l.delivering is held.
func (l *List) startSenders() *senders {
	ctx, cancel := context.WithCancel(context.Background())
	s := &senders{cancel: cancel}
	for _, c := range l.channels {
		wake := make(chan struct{}, 1) // a busy channel checks once more afterward
		s.wakes = append(s.wakes, wake)
		s.running.Go(func() { l.deliver(ctx, c, wake) })
	}
	return s
}

func (s *senders) wake() {
	for _, wake := range s.wakes {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
}

// stop waits for the senders to exit; s may be nil.
func (s *senders) stop() {
	if s != nil {
		s.cancel()
		s.running.Wait()
	}
}

// deliver sends a channel's due notifications after each poll, until ctx ends.
func (l *List) deliver(ctx context.Context, c Channel, wake <-chan struct{}) {
	backoff := retry.Backoff{First: interval, Longest: 10 * time.Minute}
	for {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		}
		err := l.send(ctx, c)
		if err == nil {
			backoff.Reset()
			l.followUp(ctx, c)
			continue
		}
		if ctx.Err() != nil {
			return
		}
		pause := backoff.Next() // back off, because repeated failed logins lock some accounts
		if isNetworkFailure(err) {
			pause = min(pause, time.Minute)
		}
		l.log.Warn("cannot send alarm notification, retrying", "channel", c.Name, "pause", pause, "err", err)
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// isNetworkFailure reports whether an attempt could not connect, timed out or was cut off. A login is the exception,
// because a server may respond to a wrong password by stalling or closing the connection.
func isNetworkFailure(err error) bool {
	if errors.Is(err, errMailLogin) {
		return false
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op != "remote error" // a TLS alert is the server's response
	}
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		return true
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

func (l *List) followUp(ctx context.Context, c Channel) {
	if c.followUp == nil {
		return
	}
	if err := c.followUp(ctx); err != nil && ctx.Err() == nil {
		l.log.Warn("alarm notification not delivered to some recipients; temporary failures are retried", "channel", c.Name, "err", err)
	}
}

// send sends a channel's queued changes as one notification, if one is due.
func (l *List) send(ctx context.Context, c Channel) error {
	for range attemptsPerCheck {
		began := time.Now()
		l.mu.Lock()
		o := l.Outboxes[c.Name]
		batch := o.due(began)
		l.mu.Unlock()
		if len(batch) == 0 {
			return nil
		}
		sending, cancel := context.WithTimeout(ctx, sendTimeout)
		operation := o.sends.Begin()
		err := c.Send(sending, batch)
		operation.End()
		cancel()
		l.mu.Lock()
		v := o.record(batch, began, err)
		l.unsaved = l.unsaved || v != unsettled
		l.mu.Unlock()
		switch v {
		case unsettled:
			if !errors.Is(err, errContentRefused) {
				return err
			}
			continue
		case postponed:
			l.log.Warn("alarm notification refused, retrying", "channel", c.Name, "alarm", batch[0].Name, "subject", batch[0].Subject, "pause", refusalPause, "err", err)
		case discarded:
			l.log.Error("notification of a past alarm refused and discarded", "channel", c.Name, "alarm", batch[0].Name, "subject", batch[0].Subject, "err", err)
		case accepted:
		}
		l.save(ctx)
		return nil
	}
	return nil
}

// channelAlarms reports the channels that have been failing for a minute, or whose server has refused waiting alarms or a recipient.
// It omits the error, which may contain a secret URL.
func (l *List) channelAlarms() (all []apitypes.Alarm) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.channels {
		o, key := l.Outboxes[c.Name], channelKey(c.Name)
		refused := o.waitingRefusals()
		delete(refused, identity{c.Name, key}) // or this alarm could keep itself active
		if len(refused) > 0 {
			all = append(all, apitypes.Alarm{
				Name: c.Name, Subject: key, Text: fmt.Sprintf("the server of %s has refused notifications (%d queued)", key, len(refused)),
				Help: "check " + key + ", and then run linnet alarms test; the log has the error",
			})
			continue
		}
		if len(o.Waiting) == 0 || o.failingSince.IsZero() || time.Since(o.failingSince) < time.Minute {
			switch {
			case c.rejected != nil && c.rejected() > 0:
				all = append(all, apitypes.Alarm{
					Name: c.Name, Subject: key, Text: fmt.Sprintf("the server of %s rejects %d of the recipients, who get no notifications", key, c.rejected()),
					Help: "run linnet alarms test to see which, and correct or remove them in " + key + ".to",
				})
			case o.sends.IsSlow():
				all = append(all, apitypes.Alarm{
					Name: c.Name, Subject: key, Text: "the server of " + key + " is slow or not responding, which delays notifications",
					Help: "check that server, and then run linnet alarms test",
				})
			}
			continue
		}
		all = append(all, apitypes.Alarm{
			Name: c.Name, Subject: key, Text: fmt.Sprintf("the server of %s is not accepting notifications (%d queued)", key, len(o.Waiting)),
			Help: "check " + key + " and that server; the log has the error",
		})
	}
	return all
}

// channelKey returns a channel's key in the configuration.
func channelKey(name string) string { return "alarms." + name }
