package testkit

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// SubscribeClean connects a worker with a clean session.
func (sc *GroupScenario) SubscribeClean(clientID, filter string) *mqtttest.Client {
	sc.T.Helper()
	c := sc.ConnectClean(clientID)
	synctest.Wait() // see join
	c.Subscribe(filter, 1)
	synctest.Wait()
	return c
}

func (sc *GroupScenario) CrashWorkers(n int) {
	for range n {
		sc.SubscribeClean("w", GroupFilter).Close()
		synctest.Wait()
	}
}

const GroupFilter = "$share/g/t/#"

// GroupDeclaration is a hook that declares a group before the server serves.
type GroupDeclaration struct {
	Name    string
	Options mqtt.ConsumerGroupOptions
	Group   *mqtt.ConsumerGroup
}

func (d *GroupDeclaration) Attach(s *mqtt.Server) (err error) {
	d.Group, err = s.AddConsumerGroup(d.Name, d.Options)
	return err
}

func (*GroupDeclaration) OnStarted() {}

// GroupScenario has the group g for t/#, and collects its dead letters.
type GroupScenario struct {
	*Scenario
	*GroupDeclaration

	LettersMu sync.Mutex
	Letters   []mqtt.DeadLetter
	Refusal   error
}

func WithGroup(t *testing.T, server *mqtt.Options, o mqtt.ConsumerGroupOptions, f func(*testing.T, *GroupScenario), hooks ...any) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		sc := new(GroupScenario)
		o.Filter, o.DeadLetter = "t/#", func(_ context.Context, all []mqtt.DeadLetter) error {
			sc.LettersMu.Lock()
			defer sc.LettersMu.Unlock()
			if sc.Refusal == nil {
				sc.Letters = append(sc.Letters, all...)
			}
			return sc.Refusal
		}
		sc.GroupDeclaration = &GroupDeclaration{Name: "g", Options: o}
		sc.Scenario = NewScenarioWith(t, packets.V5, server, append(hooks, sc.GroupDeclaration)...)
		f(t, sc)
	})
}

func (sc *GroupScenario) Worker(clientID string, window uint16, qos byte) *mqtttest.Client {
	sc.T.Helper()
	c := sc.ConnectLimited(clientID, window)
	sc.Join(c, qos)
	return c
}

// Join subscribes a client to the group, and waits until it is a worker. It first waits for the dispatcher, since a
// pending pass could send the backlog ahead of the SUBACK.
func (sc *GroupScenario) Join(c *mqtttest.Client, qos byte) packets.Code {
	sc.T.Helper()
	synctest.Wait()
	granted := c.Subscribe(GroupFilter, qos)
	synctest.Wait()
	return granted
}

func (sc *GroupScenario) Fill(topic string, n int) (payloads []string) {
	sc.T.Helper()
	for i := range n {
		payloads = append(payloads, fmt.Sprint(topic, " ", i))
		sc.MustPublish(topic, payloads[i], 1)
	}
	return payloads
}

func (sc *GroupScenario) Info() mqtt.ConsumerGroupInfo {
	synctest.Wait()
	return sc.Group.Info()
}

func (sc *GroupScenario) ExpectLetters(reason string, payloads ...string) {
	sc.T.Helper()
	synctest.Wait()
	sc.LettersMu.Lock()
	defer sc.LettersMu.Unlock()
	var got []string
	for _, l := range sc.Letters {
		if got = append(got, string(l.Packet.Payload)); !strings.Contains(l.Reason, reason) {
			sc.T.Errorf("the reason is %q, want %q", l.Reason, reason)
		}
	}
	if !slices.Equal(got, payloads) {
		sc.T.Errorf("dead letters %q, want %q", got, payloads)
	}
}

// WorkerACL denies t/0 to the worker w0 while it is on.
type WorkerACL struct{ On atomic.Bool }

func (a *WorkerACL) OnDeliveryCheck(c *mqtt.Client, _ string) func(string) bool {
	if !a.On.Load() || c.ID() != "w0" {
		return nil
	}
	return func(topic string) bool { return topic != "t/0" }
}

func NumberOfPayload(pk *packets.Publish) int {
	n, _ := strconv.Atoi(string(pk.Payload))
	return n
}
