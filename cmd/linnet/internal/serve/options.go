package serve

import (
	"log/slog"
	"math"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/footprint"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// durabilities maps the values used in the configuration to durabilities.
var durabilities = map[string]mqtt.Durability{
	config.Fsync: mqtt.DurabilityFsync, config.OS: mqtt.DurabilityOS, config.None: mqtt.DurabilityNone,
}

// topicDurabilities converts the per-topic durability settings.
func topicDurabilities(cfg *config.Store) (all []mqtt.TopicDurability) {
	for _, t := range cfg.Topics {
		all = append(all, mqtt.TopicDurability{Filter: t.Filter, Durability: durabilities[t.Durability]})
	}
	return all
}

// ServerOptions returns the server options for a configuration, without a store.
func ServerOptions(cfg *config.Config, log *slog.Logger) *mqtt.Options {
	l := &cfg.Limits
	return &mqtt.Options{
		Logger:                   log,
		Version:                  cli.Release(),
		Tenants:                  cfg.Tenants.Enabled,
		Capabilities:             capabilities(cfg),
		SysTopicResendInterval:   sysSeconds(cfg.Sys.Interval),
		ClientNetReadBufferSize:  l.ReadBufferSize,
		ClientNetWriteBufferSize: l.WriteBufferSize,
		DisableBatching:          !l.Batching,
		ConnectTimeout:           l.ConnectTimeout,
		ArrivingPerAddress:       pendingPerAddress(l),
		MaximumConnectPacketSize: l.MaximumConnectPacketSize,
		MemoryBudget:             l.MemoryBudget,
		AvailableMemory:          footprint.Available(),
		RetryInterval:            cfg.Sessions.RetryInterval,
		WillRestartDelay:         cfg.Sessions.WillRestartDelay,
		SharedStrategy:           strategies[cfg.Sessions.SharedStrategy],
		SessionsOpenToAnyUser:    cfg.Sessions.OpenToAnyUser,
		ServerKeepAlive:          uint16(cfg.Capabilities.ServerKeepAlive / time.Second),
		ResponseInformation:      cfg.Capabilities.ResponseInformation,
		ServerReference:          cfg.Capabilities.ServerReference,
		Durability:               durabilities[cfg.Store.Durability],
		ListenerDurability: config.OfListeners(cfg, func(l *config.Listener) (mqtt.Durability, bool) {
			return durabilities[l.Durability], l.Durability != ""
		}),
		ListenerPacketSize: config.OfListeners(cfg, func(l *config.Listener) (uint32, bool) { return l.PacketSize, l.PacketSize != 0 }),
		ListenerMaximumQoS: config.OfListeners(cfg, func(l *config.Listener) (byte, bool) {
			return l.MaximumQoS, l.MaximumQoS < cfg.Capabilities.MaximumQoS
		}),
		ListenerVersions:   config.OfListeners(cfg, listenerVersions),
		TopicDurability:    topicDurabilities(&cfg.Store),
		MessageHistories:   cfg.MessageHistories(),
		SyncDelay:          cfg.Store.SyncDelay,
		AnnounceDurability: cfg.Store.Announce,
	}
}

// pendingPerAddress returns how many connections an address may have before their CONNECT. If connections per
// address are limited, that limit applies here too, with a minimum that leaves room for a browser and for
// clients that reconnect before their last attempt has timed out. Otherwise an address gets half of the open
// file limit, so that some are left for others.
func pendingPerAddress(l *config.Limits) int {
	const least = 64
	if l.ConnectionsPerAddress > 0 {
		return max(l.ConnectionsPerAddress, least)
	}
	files, _ := openFiles() // 0, no bound, if the system has none
	return int(min(files/2, math.MaxInt32))
}

func capabilities(cfg *config.Config) mqtt.Capabilities {
	c, q := &cfg.Capabilities, &cfg.Queues
	out := mqtt.Capabilities{
		MaximumSessionExpiryInterval: uint32(c.MaximumSessionExpiryInterval / time.Second),
		MaximumMessageExpiryInterval: int64(c.MaximumMessageExpiryInterval / time.Second),
		ReceiveMaximum:               c.ReceiveMaximum,
		InitialInflight:              c.InitialInflight,
		MaximumInflight:              c.MaximumInflight,
		MaximumQos:                   c.MaximumQoS,
		MaximumPacketSize:            c.MaximumPacketSize,
		MaximumPayloadSize:           c.MaximumPayloadSize,
		DefaultRetainedExpiry:        c.DefaultRetainedExpiry,
		MaximumRetainedMessages:      c.MaximumRetainedMessages,
		MaximumRetainedPayloadSize:   c.MaximumRetainedPayloadSize,
		TopicAliasMaximum:            c.TopicAliasMaximum,
		NoTopicAliases:               c.TopicAliasMaximum == 0,
		RetainAvailable:              available(c.RetainAvailable),
		WildcardSubAvailable:         available(c.WildcardSubscriptionAvailable),
		SubIDAvailable:               available(c.SubscriptionIdentifierAvailable),
		SharedSubAvailable:           available(c.SharedSubscriptionAvailable),
		ExclusiveSubAvailable:        available(c.ExclusiveSubscriptionAvailable),
		DelayedAvailable:             available(cfg.Delayed.Enabled),
		MaximumDelayedMessages:       cfg.Delayed.MaximumMessages,
		MaximumDelayedBytes:          cfg.Delayed.MaximumBytes,
		MaximumHistoryTopics:         cfg.Limits.MaximumHistoryTopics,

		MaximumDelayedMessagesPerPublisher: cfg.Delayed.MaximumMessagesPerPublisher,
		MaximumDelayedBytesPerPublisher:    cfg.Delayed.MaximumBytesPerPublisher,
		MinimumProtocolVersion:             protocolVersions[c.MinimumProtocolVersion],
		AssignedClientIDPrefix:             c.AssignedClientIDPrefix,
		MaximumClients:                     cfg.Limits.MaximumClients,
		MaximumSubscriptionsPerClient:      cfg.Limits.MaximumSubscriptions,
		MaximumClientWritesPending:         cfg.Limits.MaximumClientWritesPending,
		MaximumQueueMessages:               q.MaximumMessages,
		MaximumQueueBytes:                  q.MaximumBytes,
		MaximumDurableQueueMessages:        q.MaximumDurableQueueMessages,
		MaximumDurableQueueBytes:           q.MaximumDurableQueueBytes,
		MaximumDurableQueueAge:             q.MaximumDurableQueueAge,
		MaximumQueuedMessages:              q.TotalMaximumMessages,
		QueuePolicy:                        config.QueuePolicies[q.Policy],
		DropExpiredResends:                 !cfg.Sessions.ResendExpired,
		QueueQoS0Messages:                  q.QoS0,
		Compatibilities: mqtt.Compatibilities{
			ObscureNotAuthorized:     c.Compatibilities.ObscureNotAuthorized,
			PassiveClientDisconnect:  c.Compatibilities.PassiveClientDisconnect,
			AlwaysReturnResponseInfo: c.Compatibilities.AlwaysReturnResponseInfo,
			RestoreSysInfoOnRestart:  c.Compatibilities.RestoreSysInfo,
			MosquittoSys:             c.Compatibilities.MosquittoSys,
			LongClientIDs:            c.Compatibilities.LongClientIDs,
			RefuseEmptyClientIDs:     c.Compatibilities.RefuseEmptyClientIDs,
			RefuseLongKeepAlive:      c.Compatibilities.RefuseLongKeepAlive,
		},
	}
	if c.MaximumQoS == 0 {
		out.MaximumQos = mqtt.QoS0Only
	}
	return out
}

// The values used in the configuration.
var (
	strategies = map[string]mqtt.ShareStrategy{
		"round_robin": mqtt.RoundRobin, "random": mqtt.Random, "sticky": mqtt.Sticky, "hash_client": mqtt.HashClient, "hash_topic": mqtt.HashTopic,
	}
	protocolVersions = map[string]byte{"3.1": 3, "3.1.1": 4, "5.0": 5}
)

func available(yes bool) mqtt.Availability {
	if yes {
		return mqtt.Available
	}
	return mqtt.Unavailable
}

// sysSeconds converts the $SYS interval. 0 disables $SYS in the configuration, but means the default in
// mqtt.Options.
func sysSeconds(d time.Duration) int64 {
	if d == 0 {
		return -1
	}
	return int64(d / time.Second)
}

// listenerVersions returns the MQTT versions to which a listener is restricted, if it is.
func listenerVersions(l *config.Listener) (versions []packets.Version, restricted bool) {
	for _, name := range l.Versions {
		versions = append(versions, packets.Version(protocolVersions[name]))
	}
	return versions, versions != nil
}
