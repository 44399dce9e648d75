// The names of the server that the manual shows outside of whole programs.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/listeners/coap"
	"github.com/linnetmq/linnet/listeners/quic"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

type companies map[string]string

func (all companies) ResolveTenant(c *mqtt.Client) (string, error) {
	if name := all[c.Username()]; name != "" {
		return name, nil
	}
	return "", packets.ErrNotAuthorized
}

var (
	_ mqtt.TenantResolver = companies{}
	_ []mqtt.Decision     = []mqtt.Decision{mqtt.Allow, mqtt.Deny, mqtt.Pass}

	_ func(kv.KV) error                                        = storage.MarkRestored
	_ func(testing.TB, ...any) *mqtttest.Server                = mqtttest.NewServer
	_ func(testing.TB, *mqtt.Options, ...any) *mqtttest.Server = mqtttest.NewBareServer
	_ any                                                      = mqtttest.Overwrite{}
)

func main() {
	login := mqtt.HookFuncs{
		OnLogin:   func(c *mqtt.Client, username string, password []byte) bool { return c.Context().Err() == nil },
		OnConnect: func(*mqtt.Client) packets.Code { return 0 },
	}
	web := listeners.NewWebsocketHandler("web", &listeners.Config{WebsocketOrigins: []string{"example.com"}})
	http.Handle("/mqtt", web)
	options := &mqtt.Options{
		Hooks: []any{login}, Listeners: []mqtt.Listener{web}, Logger: slog.Default(), Store: nil, ConnectTimeout: time.Second,
		MessageHistories: []mqtt.MessageHistory{},
		Capabilities:     mqtt.Capabilities{MaximumDelayedMessages: 1, DelayedAvailable: 0, ExclusiveSubAvailable: 0},
	}
	_ = options.Tenants
	server := mqtt.New(options)
	_ = errors.Join(
		server.AddListener(quic.New("quic", ":14567", quic.Options{TLSConfig: new(tls.Config)})),
		server.AddListener(coap.New("coap", ":5683", server, coap.Options{})),
	)
	_ = server.Prefixes().ParseFilter("a")
	_ = server.Prefixes().ParseName("a")
	_ = server.Tenants().Register
	var (
		_ func(hook, config any) error                                                    = server.AddHook
		_ func() error                                                                    = server.Close
		_ func(string, []byte, bool, byte) error                                          = server.Publish
		_ func(any, *packets.Publish) error                                               = server.PublishFrom
		_ func(string) (*mqtt.Client, bool)                                               = server.Client
		_ func() *mqtt.Stats                                                              = server.Stats
		_ func(string, []packets.Subscription, uint32) ([]packets.Code, error)            = server.SubscribeClient
		_ func(string, mqtt.ConsumerGroupOptions) (*mqtt.ConsumerGroup, error)            = server.AddConsumerGroup
		_ func(string, mqtt.CollectorOptions) (*mqtt.Collector, error)                    = server.AddCollector
		_ func(context.Context, mqtt.HistoryQuery, func(*mqtt.HistoryMessage) bool) error = server.ReadMessageHistory
		_ func(context.Context, string) (int64, error)                                    = server.DeleteMessageHistory
		_ func(time.Time, int64, func(*mqtt.DelayedMessage) bool) error                   = server.DelayedMessages
		_ func(context.Context, ...int64) (int, error)                                    = server.DeleteDelayed

		_ func(*mqtt.Tenant) string               = (*mqtt.Tenant).ID
		_ func(*mqtt.Client) string               = (*mqtt.Client).ID
		_ func(*mqtt.Client) string               = (*mqtt.Client).RemoteAddr
		_ func(*mqtt.Client) bool                 = (*mqtt.Client).Resumed
		_ func(*packets.Publish) *packets.Publish = (*packets.Publish).Clone
		_ string                                  = new(mqtt.Client).Namespace().FullTopic(new(packets.Publish).Topic)
		_ string                                  = new(packets.Connect).Username
	)
}
