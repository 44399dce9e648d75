package adapt

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt/ruleview"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Bridges lets the API list, pause and resume a server's bridges. Its Try method reports the last connection
// attempt, since targets retry on their own.
func Bridges(all ...*bridge.Bridge) rest.Bridges { return bridges(slices.Clone(all)) }

type bridges []*bridge.Bridge

// targetKinds maps the target types of this module to their names in the API. It uses type names, because
// importing the packages would link all their client libraries into a program.
var targetKinds = map[string]string{
	"*broker.Target": "mqtt", "*kafka.Target": "kafka", "*rabbitmq.Target": "rabbitmq", "*rocketmq.Target": "rocketmq",
	"*webhook.Target": "http", "*sql.Target": "sql", "*file.Target": "file",
}

func (all bridges) List() []apitypes.Bridge {
	list := []apitypes.Bridge{}
	for _, b := range all {
		one := BridgeStatus(new(b.Status()))
		one.Target = cmp.Or(targetKinds[fmt.Sprintf("%T", b.Options().Target)], "custom")
		list = append(list, one)
	}
	return list
}

// BridgeStatus returns the API's form of a bridge's status, without the type of its target.
func BridgeStatus(s *bridge.Status) apitypes.Bridge {
	return apitypes.Bridge{
		Name: s.Name, Connected: s.Connected, Since: s.Since, Paused: s.Paused,
		Waiting: s.Waiting, WaitingMaximum: s.WaitingMaximum, WaitingBytes: s.WaitingBytes, WaitingBytesMaximum: s.WaitingBytesMaximum,
		Inflight: s.UnderWay, Deferred: s.Deferred, Oldest: s.Oldest, Forwarded: s.Forwarded, Received: s.Received, Dropped: s.TotalDropped, Refused: s.Refused,
		Degraded: s.Degraded, Refusing: s.Refusing, LastError: s.LastError, LastErrorAt: s.LastErrorAt, RetainedSync: s.RetainedSync,
		Looped: ruleview.Looped(s.Looped), TotalForwarded: s.TotalForwarded, TotalReceived: s.TotalReceived, Resent: s.TotalResent,
	}
}

func (all bridges) find(name string) (*bridge.Bridge, error) {
	if i := slices.IndexFunc(all, func(b *bridge.Bridge) bool { return b.Name() == name }); i >= 0 {
		return all[i], nil
	}
	return nil, rest.ErrNoBridge
}

func (all bridges) Pause(name string) error {
	b, err := all.find(name)
	if err == nil {
		err = b.SetPaused(context.Background(), true)
	}
	return err
}

func (all bridges) Resume(name string) error {
	b, err := all.find(name)
	if err == nil {
		err = b.SetPaused(context.Background(), false)
	}
	return err
}

func (all bridges) Try(_ context.Context, name string) (apitypes.BridgeAttempt, error) {
	b, err := all.find(name)
	if err != nil {
		return apitypes.BridgeAttempt{}, err
	}
	s := b.Status()
	if s.Connected && (!s.Refusing || s.Waiting == 0 || s.Paused) {
		return apitypes.BridgeAttempt{Connected: true}, nil
	}
	return apitypes.BridgeAttempt{Error: cmp.Or(s.LastError, "the target has not responded yet") + "; the bridge retries automatically"}, nil
}
