package serve

import (
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtt"
)

func TestCapabilitiesReachTheBroker(t *testing.T) {
	t.Parallel()
	text := `
capabilities:
  maximum_session_expiry_interval: 1h
  maximum_message_expiry_interval: 2d
  receive_maximum: 3
  maximum_inflight: 4
  initial_inflight: 2
  maximum_qos: 0
  maximum_packet_size: 5KiB
  maximum_payload_size: 4KiB
  topic_alias_maximum: 0
  retain_available: false
  wildcard_subscription_available: false
  subscription_identifiers_available: false
  shared_subscription_available: false
  exclusive_subscription_available: false
  minimum_protocol_version: 3.1.1
  server_keep_alive: 6s
  assigned_client_id_prefix: auto-
  response_information: info
  server_reference: other
  compatibilities: {obscure_not_authorized: true, passive_client_disconnect: true, always_return_response_info: true, restore_sys_info: true, mosquitto_sys: true, long_client_ids: true, refuse_empty_client_ids: true, refuse_long_keep_alive: true}
limits:
  maximum_clients: 7
  maximum_subscriptions_per_client: 19
  maximum_history_topics: 28
  memory_budget: 8MiB
  connect_timeout: 9s
  connections_per_address: 100
  maximum_connect_packet_size: 10KiB
  maximum_client_writes_pending: 11KiB
  read_buffer_size: 12KiB
  write_buffer_size: 13KiB
  batching: false
sessions: {open_to_any_user: true, shared_strategy: hash_topic, retry_interval: 14s, resend_expired: false, will_restart_delay: 22s}
queues:
  maximum_messages: 15
  maximum_bytes: 16KiB
  durable_maximum_messages: 17
  durable_maximum_bytes: 18KiB
  durable_maximum_age: 20m
  total_maximum_messages: 21
  policy: reject_publish
  qos0_messages: true
delayed: {enabled: false, maximum_messages: 23, maximum_bytes: 24KiB, maximum_messages_per_publisher: 2, maximum_bytes_per_publisher: 3KiB}
history: [{name: h, filters: [a/#], keep: {age: 25s, bytes: 26MiB, messages: 27}}]
sys: {interval: off}
store:
  durability: os
  sync_delay: 250ms
  announce_durability: true
  topics: [{filter: a/#, durability: none}]
listeners: [{id: one, durability: none, maximum_packet_size: 1KiB}, {id: two}]
`
	cfg, err := config.Parse("f", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	want := mqtt.Options{
		SysTopicResendInterval: -1, ClientNetReadBufferSize: 12 << 10, ClientNetWriteBufferSize: 13 << 10, DisableBatching: true, ConnectTimeout: 9 * time.Second, ArrivingPerAddress: 100,
		MaximumConnectPacketSize: 10 << 10, RetryInterval: 14 * time.Second, ServerKeepAlive: 6, SharedStrategy: mqtt.HashTopic,
		SessionsOpenToAnyUser: true, WillRestartDelay: 22 * time.Second, Durability: mqtt.DurabilityOS, AnnounceDurability: true, SyncDelay: 250 * time.Millisecond,
		TopicDurability:    []mqtt.TopicDurability{{Filter: "a/#", Durability: mqtt.DurabilityNone}},
		MessageHistories:   []mqtt.MessageHistory{{Name: "h", Filters: []string{"a/#"}, MaximumAge: 25 * time.Second, MaximumBytes: 26 << 20, MaximumMessages: 27}},
		ListenerDurability: map[string]mqtt.Durability{"one": mqtt.DurabilityNone},
		ListenerPacketSize: map[string]uint32{"one": 1 << 10},
		MemoryBudget:       8 << 20, ResponseInformation: "info", ServerReference: "other",
		Capabilities: mqtt.Capabilities{
			MaximumSessionExpiryInterval: 3600, MaximumMessageExpiryInterval: 172_800, ReceiveMaximum: 3, MaximumInflight: 4, InitialInflight: 2, MaximumQos: mqtt.QoS0Only,
			MaximumPacketSize: 5 << 10, MaximumPayloadSize: 4 << 10, NoTopicAliases: true, RetainAvailable: mqtt.Unavailable, WildcardSubAvailable: mqtt.Unavailable,
			SubIDAvailable: mqtt.Unavailable, SharedSubAvailable: mqtt.Unavailable, MinimumProtocolVersion: 4, MaximumClients: 7, MaximumSubscriptionsPerClient: 19,
			MaximumClientWritesPending: 11 << 10, MaximumQueueMessages: 15, MaximumQueueBytes: 16 << 10, MaximumDurableQueueMessages: 17,
			MaximumDurableQueueBytes: 18 << 10, MaximumDurableQueueAge: 20 * time.Minute, MaximumQueuedMessages: 21, QueuePolicy: mqtt.RejectPublish, QueueQoS0Messages: true,
			ExclusiveSubAvailable: mqtt.Unavailable, DelayedAvailable: mqtt.Unavailable, MaximumDelayedMessages: 23, MaximumDelayedBytes: 24 << 10,
			MaximumDelayedMessagesPerPublisher: 2, MaximumDelayedBytesPerPublisher: 3 << 10, MaximumHistoryTopics: 28,
			AssignedClientIDPrefix: "auto-", DropExpiredResends: true, GuaranteedQueueBytes: 64 << 20,
			Compatibilities: mqtt.Compatibilities{
				ObscureNotAuthorized: true, PassiveClientDisconnect: true, AlwaysReturnResponseInfo: true, RestoreSysInfoOnRestart: true, MosquittoSys: true,
				LongClientIDs: true, RefuseEmptyClientIDs: true, RefuseLongKeepAlive: true,
			},
		},
	}
	got := mqtt.New(ServerOptions(cfg, nil)).Options()
	got.Logger, got.Version, got.AvailableMemory = nil, "", 0
	if !reflect.DeepEqual(got, want) {
		t.Errorf("have %+v\nwant %+v", got, want)
	}
}

// A listener's highest QoS counts where it is lower than that of all.
func TestListenerMaximumQoS(t *testing.T) {
	t.Parallel()
	cfg, err := config.Parse("f", []byte("capabilities: {maximum_qos: 1}\nlisteners: [{id: one, maximum_qos: 0}, {id: two}, {id: three, maximum_qos: 1}]"))
	if err != nil {
		t.Fatal(err)
	}
	if got := ServerOptions(cfg, nil).ListenerMaximumQoS; !maps.Equal(got, map[string]byte{"one": 0}) {
		t.Errorf("have %v", got)
	}
}

// The defaults of the configuration are those of the library.
func TestDefaultsAreTheLibrarys(t *testing.T) {
	t.Parallel()
	got, want := mqtt.New(ServerOptions(config.Default(), nil)).Options(), mqtt.New(nil).Options()
	got.Logger, want.Logger, got.Version = nil, nil, ""
	got.ArrivingPerAddress = 0 // the program goes by the files that it may open
	got.AvailableMemory = 0    // and by the memory of its container

	want.Capabilities.Compatibilities.LongClientIDs = true // in Go, the default cannot be told from an explicit false
	if !reflect.DeepEqual(got, want) {
		t.Errorf("have %+v\nwant %+v", got, want)
	}
}
