package bridges

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	remote "github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/listeners/quic"
	"github.com/linnetmq/linnet/packets"
)

// newMQTT creates the target that is an MQTT broker.
func newMQTT(b *config.Bridge, log *slog.Logger) (bridge.Target, error) {
	m := &b.MQTT
	password, err := m.Password.Reveal()
	if err != nil {
		return nil, err
	}
	secure, err := certificates(&m.TLS, log, m.Addresses...)
	if err != nil {
		return nil, err
	}
	host, err := os.Hostname()
	if err != nil && m.ClientID == "" {
		return nil, fmt.Errorf("client_id is required because the host name is unavailable: %w", err)
	}
	o := remote.Options{
		URLs: m.Addresses, RoundRobin: m.RoundRobin, TLS: secure, DialQUIC: quic.Dial, LocalAddress: m.LocalAddress, Compression: m.Compression,
		ClientID: cmp.Or(m.ClientID, host+"."+b.Name), Username: m.Username, CurrentPassword: currentPassword(m.Password, password, log),
		Version: bridgeVersions[m.Version], Ordinary: !m.Private, CleanStart: m.CleanStart, SessionExpiry: m.SessionExpiry,
		NoRetain: !m.Retain, NoUnsubscribe: !m.Unsubscribe, Inflight: min(b.Window, remote.MaximumInflight),
		ReceiveMaximum: m.ReceiveMaximum, MaximumPacketSize: m.MaximumPacket, OfflineQueue: offlineQueues[m.OfflineQueue],
		MaximumRate: m.Rate(), RetainedSync: retainedSyncs[m.SyncRetained],
		StateTopic: m.StateTopic, StateHere: m.State == "here", NoState: m.State == "off",
		KeepAlive: m.KeepAlive, Timeout: m.Timeout, RestartBase: m.RetryMinimum, RestartCap: m.RetryMaximum, Once: m.Start == "once",
	}
	if m.Start == "lazy" {
		o.Idle = m.IdleTimeout
	}
	for _, t := range m.Topics {
		o.Topics = append(o.Topics, remote.Topic{
			Pattern: t.Filter, Direction: bridgeDirections[t.Direction], QoS: t.QoS, Local: t.Local, Remote: t.Remote, HighPriority: t.Priority == "high",
		})
	}
	return remote.New(o)
}

// currentPassword returns a function that reads the password again. While its file is unreadable, as in the middle of a
// rotation, the last password is used.
func currentPassword(secret config.Secret, last string, log *slog.Logger) func() string {
	var mu sync.Mutex
	var failing bool
	return func() string {
		password, err := secret.Reveal()
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			last = password
		} else if !failing {
			log.Warn("cannot read the bridge's password file; using the last password", "err", err)
		}
		failing = err != nil
		return last
	}
}

var bridgeVersions = map[string]packets.Version{"3.1": packets.V31, "3.1.1": packets.V311, "5.0": packets.V5} // auto: 0

var offlineQueues = map[string]remote.OfflineQueue{"all": remote.QueueAll, "except_qos0": remote.QueueExceptQoS0, "none": remote.QueueNone}

var retainedSyncs = map[string]remote.RetainedSync{"auto": remote.SyncAuto, "always": remote.SyncAlways, "never": remote.SyncNever}

var bridgeDirections = map[string]remote.Direction{"out": remote.Out, "in": remote.In, "both": remote.Both}
