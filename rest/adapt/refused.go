package adapt

import (
	"context"
	"errors"
	"slices"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Refused lets the API list, resend and delete the messages in the dead-letter queues of bridges. For a
// rules.Hook, pass its Bridge field.
func Refused(all ...*bridge.Bridge) rest.Refused { return refused{slices.Clone(all)} }

type refused struct{ all bridges }

func (q refused) Counts() (counts []apitypes.RefusedCount) {
	for _, b := range q.all {
		s := b.Status()
		counts = append(counts, apitypes.RefusedCount{Name: s.Name, Messages: s.Refused, Bytes: s.RefusedBytes, Discarded: s.TotalDiscarded, Deferred: s.Deferred})
	}
	return counts
}

// Each calls f for the refused messages of a bridge.
func (q refused) Each(name string, from uint64, f func(*rest.RefusedMessage) bool) error {
	b, err := q.all.find(name)
	if err != nil {
		return err
	}
	if from >= rest.FirstDeferredID {
		b.Deferred(from-rest.FirstDeferredID, showing(rest.FirstDeferredID, f))
		return nil
	}
	return b.Refused(from, showing(0, f))
}

func showing(firstID uint64, f func(*rest.RefusedMessage) bool) func(*bridge.Refused) bool {
	return func(r *bridge.Refused) bool {
		m := r.Message
		shown := &rest.RefusedMessage{ID: firstID + r.ID, RefusedAt: r.At, Reason: r.Reason, Event: string(m.Event), At: m.At, ClientID: m.ClientID, Username: m.Username}
		if m.Event == bridge.Published {
			shown.Message = &packets.Publish{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain, Properties: m.Properties}
		}
		return f(shown)
	}
}

// Resend sends refused messages again.
func (q refused) Resend(ctx context.Context, name string, ids []uint64) (int, error) {
	return q.change(ctx, name, ids, (*bridge.Bridge).SendAgain)
}

// Delete deletes refused messages.
func (q refused) Delete(ctx context.Context, name string, ids []uint64) (int, error) {
	return q.change(ctx, name, ids, (*bridge.Bridge).DeleteRefused)
}

func (q refused) change(ctx context.Context, name string, ids []uint64, f func(*bridge.Bridge, context.Context, ...uint64) (int, error)) (int, error) {
	b, err := q.all.find(name)
	if err != nil {
		return 0, err
	}
	n, err := f(b, ctx, ids...)
	if errors.Is(err, bridge.ErrNotKept) {
		err = notRefused{err}
	}
	return n, err
}

// notRefused wraps a bridge's error so that it matches rest.ErrNotRefused.
type notRefused struct{ error }

func (notRefused) Unwrap() error { return rest.ErrNotRefused }
