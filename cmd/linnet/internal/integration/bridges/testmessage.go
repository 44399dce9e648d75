package bridges

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/rest/adapt/ruleview"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// sendTest sends one message to the target of a bridge that need not be running, and describes what it has verified. It
// uses its own connection and stops at the first reported failure. The message is neither retained nor published locally.
func (set *Set) sendTest(ctx context.Context, b config.Bridge, written *apitypes.RuleMessage) (verified string, err error) {
	m, err := ruleview.Message(written, time.Now())
	if err != nil {
		return "", err
	}
	m.Retain, verified = false, "The target accepted the message."
	switch b.Target() {
	case "file":
		return "", errors.New("a file bridge has no test message, because a second writer could damage its files; use the preview and the connection test")
	case "mqtt":
		isolateMQTT(&b)
		b.MQTT.Topics = slices.DeleteFunc(slices.Clone(b.MQTT.Topics), func(t config.BridgeTopic) bool { return t.Direction == "in" })
		if len(b.MQTT.Topics) == 0 {
			return "", errors.New("this bridge only receives messages; add a topic with the direction out to send one")
		}
		for i := range b.MQTT.Topics {
			b.MQTT.Topics[i].Direction, b.MQTT.Topics[i].QoS = "out", 1
		}
		m.QoS, verified = 1, "The broker acknowledged the message. An MQTT 3 broker does so even if its ACL denies the topic."
	}
	target, err := newTarget(&b, slog.New(slog.DiscardHandler))
	if err != nil {
		return "", err
	}
	return verified, withoutAddressSecrets(&b, sendOnce(ctx, bridge.Decoding(target, &set.formats), m))
}

// sendOnce opens a target, sends a message and closes the target.
func sendOnce(ctx context.Context, target bridge.Target, m *bridge.Message) (err error) {
	result := make(probeLink, 1) // only the first result matters
	if err := target.Open(failureLink{result}); err != nil {
		return err
	}
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() { target.Send(m, result.report) }) // Send blocks without a connection, until Close
	select {
	case err = <-result:
	case <-ctx.Done():
		err = errors.New("the target did not confirm the message in time, but may have received it")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err != nil {
		cancel() // otherwise Close would retry the message
	}
	_ = target.Close(ctx) // the result is already known
	return err
}

// failureLink is a probeLink that reports only failures.
type failureLink struct{ probeLink }

// Up does nothing.
func (failureLink) Up() {}
