package alarms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/restext"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/rest"
)

const (
	notificationsPerHour    = 10               // per channel
	reservedForUrgent       = 3                // the last of these are reserved, since any client can cause a minor alarm
	requestsPerNotification = 10               // if it has to be split
	sendTimeout             = 30 * time.Second // for the server that receives a notification
)

// errContentRefused marks the error of a server that works, but will never accept this notification.
var errContentRefused = errors.New("the content was refused")

// Channel is a destination for alarm notifications, such as email.
type Channel struct {
	Name string
	// Send reports alarms that have begun or ended, in one notification.
	Send func(ctx context.Context, changes []rest.Alarm) error

	// capacity, if it is not nil, returns how many of the changes one Send can take.
	capacity func(changes []rest.Alarm) int
	// test is like Send, but may run concurrently with it.
	test func(ctx context.Context, changes []rest.Alarm) error
	// followUp, if it is not nil, is called after each check. It retries the recipients that Send has not
	// reached although it reached others, and reports them.
	followUp func(ctx context.Context) error
}

// Channels returns the configured channels for the named broker.
func Channels(cfg *config.Config, broker string) (all []Channel, err error) {
	if cfg.Mail.Server != "" {
		m, err := newMailer(&cfg.Mail, broker)
		if err != nil {
			return nil, err
		}
		all = append(all, Channel{Name: "mail", Send: m.send, test: m.test, followUp: m.followUp})
	}
	if cfg.AlarmWebhook.URL != "" {
		w, err := newWebhook(&cfg.AlarmWebhook, broker)
		if err != nil {
			return nil, err
		}
		all = append(all, Channel{Name: "webhook", Send: w.send, test: w.send, capacity: w.capacity})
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
		outboxes[c.Name] = cmp.Or(l.Outboxes[c.Name], &outbox{})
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

// outbox is a channel's queue. Alarm changes that are held back by the rate limit, or by an outage of the
// channel's server, are combined into the next notification.
type outbox struct {
	Waiting []rest.Alarm `json:"waiting,omitempty"`
	Sent    []time.Time  `json:"sent,omitempty"` // the times of the notifications in the last hour

	sends slowness.Meter

	failingSince time.Time // zero unless the last attempt failed
	batchLimit   int       // after a refusal, how many changes to send at once; 0 for no limit
	discarded    int       // the changes that were refused since the last success
}

// urgent reports whether a is the start of a critical alarm.
func urgent(a rest.Alarm) bool { return a.Critical && a.Ended.IsZero() }

// startsRuleAlarm reports whether a is the start of an alarm that the owner has asked for with a rule.
func startsRuleAlarm(a rest.Alarm) bool { return a.Name == "rule_alarm" && a.Ended.IsZero() }

// add queues an alarm change. If the queue is full, the oldest is dropped, urgent ones last.
func (o *outbox) add(changes rest.Alarm) {
	o.Waiting = append(o.Waiting, changes)
	for len(o.Waiting) > maxAlarms {
		i := max(0, slices.IndexFunc(o.Waiting, func(a rest.Alarm) bool { return !urgent(a) }))
		o.Waiting = slices.Delete(o.Waiting, i, i+1)
	}
}

// due returns what may be sent now.
func (o *outbox) due(now time.Time) []rest.Alarm {
	o.Sent = slices.DeleteFunc(o.Sent, func(at time.Time) bool { return now.Sub(at).Abs() >= time.Hour })
	limit := notificationsPerHour - reservedForUrgent
	switch {
	case slices.ContainsFunc(o.Waiting, urgent):
		limit = notificationsPerHour
	case slices.ContainsFunc(o.Waiting, startsRuleAlarm):
		limit++ // the broker's warnings must not silence it, but a client can cause it
	}
	if len(o.Sent) >= limit {
		return nil
	}
	return slices.Clone(o.Waiting)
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

// send sends one notification, in several requests if necessary. What remains stays queued for the next one.
func (l *List) send(ctx context.Context, c Channel) error {
	l.mu.Lock()
	o := l.Outboxes[c.Name]
	changes := o.due(time.Now())
	l.mu.Unlock()
	counted := false
	for requests := 0; len(changes) > 0 && requests < requestsPerNotification; requests++ {
		batch := o.nextBatch(c, changes)
		sending, cancel := context.WithTimeout(ctx, sendTimeout)
		operation := o.sends.Begin()
		err := c.Send(sending, batch)
		operation.End()
		cancel()
		l.mu.Lock()
		done := o.record(batch, err)
		if err == nil && !counted {
			o.Sent, counted = append(o.Sent, time.Now()), true
		}
		l.unsaved = l.unsaved || done
		l.mu.Unlock()
		if err != nil && !errors.Is(err, errContentRefused) {
			return err
		}
		if done && err != nil {
			l.log.Error("alarm notification refused and discarded", "channel", c.Name, "alarm", batch[0].Name, "err", err)
		}
		if done {
			changes = changes[len(batch):]
			l.save(ctx)
		}
	}
	return nil
}

// nextBatch returns the start of changes. If not all fit, it first moves the urgent alarms there. The changes of one
// alarm stay in order.
func (o *outbox) nextBatch(c Channel, changes []rest.Alarm) []rest.Alarm {
	size := func() int {
		n := min(len(changes), cmp.Or(o.batchLimit, maxAlarms))
		if c.capacity != nil {
			return c.capacity(changes[:n])
		}
		return n
	}
	if size() < len(changes) {
		rank, key := map[[2]string]int{}, func(a rest.Alarm) [2]string { return [2]string{a.Name, a.Subject} }
		for _, a := range changes {
			if urgent(a) {
				rank[key(a)] = -1
			}
		}
		slices.SortStableFunc(changes, func(a, b rest.Alarm) int { return rank[key(a)] - rank[key(b)] })
	}
	return changes[:size()]
}

// record applies the result of a request, and reports whether its changes have left the queue. Refused content is never
// repeated: it is split, down to a single change, which is discarded.
func (o *outbox) record(batch []rest.Alarm, err error) (done bool) {
	switch {
	case err == nil:
		o.discarded = 0
	case !errors.Is(err, errContentRefused):
		o.failingSince = cmp.Or(o.failingSince, time.Now())
		return false
	case len(batch) > 1:
		o.batchLimit = len(batch) / 2
		return false
	default:
		o.discarded++
		o.batchLimit = 0 // the cause is gone
	}
	o.Waiting = slices.DeleteFunc(o.Waiting, func(a rest.Alarm) bool { return slices.Contains(batch, a) })
	if o.failingSince = (time.Time{}); len(o.Waiting) == 0 {
		o.batchLimit = 0
	}
	return true
}

// channelAlarms reports the channels that have been failing for a minute, or whose last notification was refused.
// It omits the error, which may contain a secret URL.
func (l *List) channelAlarms() (all []rest.Alarm) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.channels {
		o, key := l.Outboxes[c.Name], channelKey(c.Name)
		if o.discarded > 0 {
			all = append(all, rest.Alarm{
				Name: c.Name, Subject: key, Text: fmt.Sprintf("the server of %s has refused the content of notifications (%d discarded)", key, o.discarded),
				Help: "check " + key + ", and then run linnet alarms test; the log has the error",
			})
			continue
		}
		if len(o.Waiting) == 0 || o.failingSince.IsZero() || time.Since(o.failingSince) < time.Minute {
			if o.sends.IsSlow() {
				all = append(all, rest.Alarm{
					Name: c.Name, Subject: key, Text: "the server of " + key + " is slow or not responding, which delays notifications",
					Help: "check that server, and then run linnet alarms test",
				})
			}
			continue
		}
		all = append(all, rest.Alarm{
			Name: c.Name, Subject: key, Text: fmt.Sprintf("the server of %s is not accepting notifications (%d queued)", key, len(o.Waiting)),
			Help: "check " + key + " and that server; the log has the error",
		})
	}
	return all
}

// channelKey returns a channel's key in the configuration.
func channelKey(name string) string { return "alarms." + name }

// endReason returns the word for how an alarm has ended.
func endReason(a *rest.Alarm) string { return cmp.Or(a.EndReason, restext.AlarmResolved) }

// Lasted formats the duration of a past alarm. It returns "" if the clock was set back to before the alarm's start.
func Lasted(a *rest.Alarm) string {
	if a.Ended.Before(a.Since) {
		return ""
	}
	return a.Ended.Sub(a.Since).Round(time.Second).String()
}

// headline summarizes a notification in one line: its first urgent item, or else its first item.
func headline(broker string, changes []rest.Alarm) string {
	first := changes[max(0, slices.IndexFunc(changes, urgent))]
	what := oneLine(first.Text)
	if !first.Ended.IsZero() {
		what = endReason(&first) + ": " + what
	}
	if more := len(changes) - 1; more > 0 {
		what += fmt.Sprintf(" (and %d more)", more)
	}
	return "Linnet " + broker + ": " + what
}

// report formats a notification as text.
func report(changes []rest.Alarm) string {
	var b strings.Builder
	for _, a := range changes {
		if a.Ended.IsZero() {
			fmt.Fprintf(&b, "Active since %s: %s", a.Since.Format(time.RFC1123), oneLine(a.Text))
		} else {
			reason := endReason(&a)
			fmt.Fprintf(&b, "%s at %s, after %v: %s", strings.ToUpper(reason[:1])+reason[1:], a.Ended.Format(time.RFC1123), cmp.Or(Lasted(&a), "an unknown time"), oneLine(a.Text))
		}
		if a.Subject != "" {
			fmt.Fprintf(&b, " (%q)", a.Subject)
		}
		if a.Ended.IsZero() {
			fmt.Fprintf(&b, "\nSuggested action: %s", a.Help)
		} else if endReason(&a) != restext.AlarmResolved {
			b.WriteString("\nThe problem may still exist.")
		}
		b.WriteString("\n\n")
	}
	b.WriteString("Run \"linnet alarms\" to list the active alarms.\n")
	return b.String()
}

// oneLine keeps line breaks in other systems' errors from splitting a notification.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
