package rules

import (
	"bytes"
	"context"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules/requeue"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// A rule cannot be evaluated until its lookup tables have loaded. Meanwhile the server stores its messages, unchanged, in
// a second queue. The rule evaluates them in order once it can, and newer messages line up behind them.

// InputSuffix follows the name of a rule's bridge in the name of that queue.
const InputSuffix = "~input"

// inputNotebook has a record for each rule that may have an input queue in the store, by name. Attach cannot look for the
// session itself, because that would load the store before the other hooks are added.
const inputNotebook = "rule-inputs"

// input is a rule's input queue. It is nil until the rule needs it, and then stays until the rule stops.
type input struct{ atomic.Pointer[bridge.Bridge] }

// MissingTable returns the name of a lookup table that the rule needs and that has not been loaded, or "". Until it has
// been, the messages that match the rule's filters are queued, so that none is skipped.
func (h *Hook) MissingTable() string { return h.current.Load().missingTable() }

func (w *instance) missingTable() (first string) {
	for name := range w.rule.tables {
		if w.sources.Loaded != nil && !w.sources.Loaded(name) && (first == "" || name < first) {
			first = name
		}
	}
	return first
}

// Input returns the queue of the messages that wait for a lookup table, for its status. It is nil if the rule has not needed one.
func (h *Hook) Input() *bridge.Bridge { return h.input.Load() }

func (h *Hook) inputName() string { return NamePrefix + h.name + InputSuffix }

// startInput adds the input queue if w lacks a table, or if messages may be left from an earlier run. It is called before w
// gets messages.
func (h *Hook) startInput(w *instance, limits mqtt.CollectorOptions) error {
	if h.input.Load() != nil {
		return nil
	}
	record, err := h.server.Notebook(inputNotebook).Get(h.name)
	if record == nil && err == nil && w.missingTable() == "" {
		return nil
	}
	queue, err := bridge.New(bridge.Options{
		Name: h.inputName(), Target: requeue.Target(h.evaluatePostponed), Logger: h.log,
		Queue: mqtt.CollectorOptions{MaximumMessages: limits.MaximumMessages, MaximumBytes: limits.MaximumBytes, QueuePolicy: limits.QueuePolicy},
	})
	if err != nil {
		return err
	}
	if record == nil {
		h.recordInput([]byte{1})
	}
	if err := queue.Attach(h.server); err != nil {
		return err
	}
	h.input.Store(queue)
	return nil
}

// postpone returns the function that diverts the messages of w to the input queue.
func (h *Hook) postpone(w *instance) func() (string, bool) {
	clientID := bridge.SessionPrefix + h.inputName()
	return func() (string, bool) {
		if h.input.Load() == nil {
			return "", false
		}
		return clientID, w.missingTable() != ""
	}
}

// evaluatePostponed waits for the tables, and moves the results of a batch to the rule's own queue. It evaluates each
// message once, since that may change the rule's state.
func (h *Hook) evaluatePostponed(ctx context.Context, batch []*bridge.Message) bool {
	if !requeue.Until(ctx, func() bool { return h.MissingTable() == "" && h.isServing() }) {
		return false
	}
	var results []*bridge.Message
	for _, m := range batch {
		pk := packets.Publish{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain, Properties: m.Properties}
		about := mqtt.Collected{ClientID: m.ClientID, Username: m.Username, At: m.At, QoS: m.QoS, Retain: m.Retain}
		for _, payload := range h.current.Load().choose(&pk, &about) {
			result := *m
			result.Payload = bytes.Clone(payload)
			results = append(results, &result)
		}
		if about.Shared != nil {
			about.Shared.Release()
		}
	}
	return len(results) == 0 || requeue.Until(ctx, func() bool { return h.AddBatch(ctx, results) == nil })
}

// recordInput writes the rule's record in inputNotebook, or deletes it if record is nil.
func (h *Hook) recordInput(record []byte) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if err := h.server.Notebook(inputNotebook).Write(ctx, mqtt.Note{Key: h.name, Value: record}); err != nil {
		h.log.Warn("cannot store whether the rule has messages that wait for a lookup table", "err", err)
	}
}

// stopInput stops the input queue, and deletes its record if it is empty. It is called when the rule gets no more messages.
func (h *Hook) stopInput() {
	queue := h.input.Swap(nil)
	if queue == nil {
		return
	}
	before := queue.Status()
	_ = queue.Stop() // it never fails
	if isLoaded := before.WaitingMaximum > 0; isLoaded && before.Waiting == 0 {
		h.recordInput(nil)
	}
}
