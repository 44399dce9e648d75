package rest

import (
	"context"
	"log/slog"
	"net/http"
	"reflect"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// publishResult is the outcome of publishing one message.
type publishResult struct {
	Topic string `json:"topic"`
	OK    bool   `json:"ok"`
	Error string `json:"error,omitzero"`
	// Subscriptions is counted just before the message is published.
	Subscriptions int       `json:"subscriptions" doc:"The number of matching subscriptions. Each subscriber of a shared subscription is counted, and a consumer group without subscribers counts as one."`
	DelayedUntil  time.Time `json:"delayed_until,omitzero" doc:"When a message to $delayed/ will be published. subscriptions then counts those of its real topic."`
}

// bulkResult has one result for each message, in order.
type bulkResult struct {
	Failed  int             `json:"failed" doc:"The number of messages that were not published."`
	Results []publishResult `json:"results" nullable:"false"`
}

type publishInput struct{ Body apitypes.MessageView }

type bulkInput struct {
	Body struct {
		Messages []apitypes.MessageView `json:"messages" minItems:"1" maxItems:"1000" nullable:"false"`
	}
}

// Size limits of request bodies. They hold the largest message that an operator usually allows, in Base64.
const (
	maximumMessageBody = 32 << 20
	maximumBulkBody    = 64 << 20
)

const publishRules = "Hooks apply, but the ACL does not. As with MQTT clients, topics under $SYS are reserved for the broker, and packets are limited " +
	"to capabilities.maximum_packet_size."

// publishAPI implements the operations for publishing.
type publishAPI struct {
	server *mqtt.Server
}

func (api *publishAPI) register(a huma.API) {
	register(a, operation{
		id: "publish", method: http.MethodPost, path: "/publish", scope: apitypes.ScopePublish, tag: "publish",
		summary: "Publish a message", description: publishRules,
		errors: []int{http.StatusRequestEntityTooLarge}, maxBody: maximumMessageBody,
	}, func(ctx context.Context, in *publishInput) (*body[publishResult], error) {
		addAudit(ctx, slog.String("topic", in.Body.Topic))
		p, err := api.publish(viewOf(ctx), &in.Body)
		if err != nil {
			return nil, problemOf(err)
		}
		return respond(p), nil
	})
	register(a, operation{
		id: "publishBulk", method: http.MethodPost, path: "/publish/bulk", scope: apitypes.ScopePublish, tag: "publish",
		summary: "Publish multiple messages", description: "Messages are published in order. If one fails, the remaining messages are still published.",
		errors: []int{http.StatusRequestEntityTooLarge}, maxBody: maximumBulkBody,
	}, func(ctx context.Context, in *bulkInput) (*body[bulkResult], error) {
		out := bulkResult{Results: make([]publishResult, len(in.Body.Messages))}
		for i := range in.Body.Messages {
			var err error
			if out.Results[i], err = api.publish(viewOf(ctx), &in.Body.Messages[i]); err != nil {
				out.Results[i].Error = err.Error()
				out.Failed++
			}
		}
		addAudit(ctx, slog.Int("messages", len(out.Results)), slog.Int("failed", out.Failed))
		return respond(out), nil
	})
}

func (api *publishAPI) publish(v tenantView, m *apitypes.MessageView) (publishResult, error) {
	p := publishResult{Topic: m.Topic}
	pk, err := packetOf(m)
	if err == nil {
		topic := m.Topic
		if later, due, ok := api.server.DelayOf(topic); ok {
			topic, p.DelayedUntil = later, due.UTC()
		}
		if page, err := api.server.Subscriptions(mqtt.SubscriptionQuery{Tenant: v.name(), Topic: v.fullTopic(topic), Limit: 1}); err == nil {
			p.Subscriptions = page.Total + api.server.UnattendedConsumerGroups(v.name(), v.fullTopic(topic))
		}
		err = v.publish(api.server, pk, (*mqtt.Tenant).Publish)
	}
	if p.OK = err == nil; !p.OK {
		p.DelayedUntil = time.Time{}
	}
	return p, err
}

func typeOf[T any]() reflect.Type { return reflect.TypeFor[T]() }
