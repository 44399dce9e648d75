// The bridges, sources and management API that the embedding page shows.
package main

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/linnetmq/linnet/dashboard"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
	"github.com/linnetmq/linnet/hooks/bridge/webhook"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/hooks/source"
	"github.com/linnetmq/linnet/listeners/quic"
	"github.com/linnetmq/linnet/metrics"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
)

type target struct{}

func (target) Open(bridge.Link) error            { return nil }
func (target) Send(*bridge.Message, func(error)) {}
func (target) Close(context.Context) error       { return nil }

var (
	_ bridge.Target       = target{}
	_ []func(error) error = []func(error) error{bridge.Refuse, bridge.Malformed, bridge.Suspect}

	server *mqtt.Server
	access *auth.Hook
	limit  *limits.Hook
)

func insert(context.Context, string, []byte) error { return nil }

func main() {
	readings, _ := bridge.New(bridge.Options{
		Name: "readings", Filters: []string{"sensors/#"},
		Target: bridge.Deliver(func(ctx context.Context, m *bridge.Message) error {
			return insert(ctx, m.Topic, m.Payload)
		}),
	})
	remote, _ := broker.New(broker.Options{DialQUIC: quic.Dial})
	_, _ = bridge.New(bridge.Options{Target: remote, Filters: remote.Filters()})
	_, _ = webhook.New(webhook.Options{})
	_ = bridge.OpenDeadLetters(server, "group")
	_, _ = kafka.NewReader(kafka.ReaderOptions{})
	_, _ = source.New(source.Options{})

	api, _ := rest.New(rest.Options{
		Server: server, Logger: slog.Default(), Secret: "password",
		Explain: adapt.Explain(access.Explain), Bans: adapt.Bans(limit.Bans()),
		Bridges: adapt.Bridges(readings), Refused: adapt.Refused(readings),
	})
	page, _ := dashboard.New(dashboard.Options{API: api})
	prometheus, _ := metrics.Handler(server, "1.0")
	_ = []http.Handler{api, page, prometheus}
}
