package rest

import (
	"context"
	"net/http"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// consumerAPI implements the operations on running consumer groups. configListAPI declares them.
type consumerAPI struct {
	server   *mqtt.Server
	recorder *recorder.Recorder
}

type consumerGroupList struct {
	Consumers []apitypes.ConsumerGroup `json:"consumers" nullable:"false"`
}

type consumerSeries struct {
	Points []apitypes.ConsumerPoint `json:"points" nullable:"false" doc:"One for every five seconds of the last hour, oldest first."`
}

type consumerGroupInput struct {
	Name string `path:"name" maxLength:"1000"`
}

func (api *consumerAPI) register(a huma.API) {
	register(a, operation{
		id: "listConsumerGroups", method: http.MethodGet, path: "/consumers", scope: apitypes.ScopeInspect, tag: "consumers",
		summary: "List the consumer groups, with their lag and workers",
	}, func(ctx context.Context, _ *struct{}) (*body[consumerGroupList], error) {
		list := consumerGroupList{Consumers: []apitypes.ConsumerGroup{}}
		for _, g := range api.server.ConsumerGroups() {
			if view, visible := consumerGroupFor(ctx, g); visible {
				list.Consumers = append(list.Consumers, view)
			}
		}
		return respond(list), nil
	})
	register(a, operation{
		id: "getConsumerGroup", method: http.MethodGet, path: "/consumers/{name}", scope: apitypes.ScopeInspect, tag: "consumers",
		summary: "Get a consumer group", errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *consumerGroupInput) (*body[apitypes.ConsumerGroup], error) {
		g, err := api.find(in.Name)
		if err != nil {
			return nil, err
		}
		view, visible := consumerGroupFor(ctx, g)
		if !visible {
			return nil, errNoConsumerGroup()
		}
		return respond(view), nil
	})
	register(a, operation{
		id: "getConsumerSeries", method: http.MethodGet, path: "/consumers/{name}/series", scope: apitypes.ScopeInspect, tag: "consumers",
		summary: "Get the lag and rates of a consumer group during the last hour", errors: []int{http.StatusNotFound},
	}, func(_ context.Context, in *consumerGroupInput) (*body[consumerSeries], error) {
		g, err := api.find(in.Name)
		if err != nil {
			return nil, err
		}
		return respond(consumerSeries{append([]apitypes.ConsumerPoint{}, api.recorder.ConsumerPoints(g)...)}), nil
	})
	api.registerActions(a)
}

// find returns the first group with a name. Only an embedding program can have several.
func (api *consumerAPI) find(name string) (*mqtt.ConsumerGroup, error) {
	for _, g := range api.server.ConsumerGroups() {
		if g.Name() == name {
			return g, nil
		}
	}
	return nil, errNoConsumerGroup()
}

func errNoConsumerGroup() error { return huma.Error404NotFound("no consumer group has this name") }

// consumerGroup converts a group, and reports whether the caller may see it. A tenant does not see what concerns the operator.
func (v tenantView) consumerGroup(g *mqtt.ConsumerGroup) (view apitypes.ConsumerGroup, visible bool) {
	view = viewConsumerGroup(new(g.Info()))
	if !v.confined() {
		return view, true
	}
	view.Session, view.DeadLetterError, view.OtherSubscriptions = "", "", nil
	for i := range view.Workers {
		view.Workers[i].ClientID = v.localID(view.Workers[i].ClientID)
	}
	if failed := view.MostFailed; failed != nil {
		failed.ClientID, failed.Topic = v.localID(failed.ClientID), v.localTopic(failed.Topic)
	}
	return view, view.Tenant == v.name()
}

func viewConsumerGroup(g *mqtt.ConsumerGroupInfo) apitypes.ConsumerGroup {
	o := &g.Options
	v := apitypes.ConsumerGroup{
		Name: g.Name, Subscription: workerFilter(g), Tenant: o.Tenant, Order: o.Order.String(), Session: g.ClientID,
		Messages: g.Messages, Bytes: g.Bytes, MaximumBytes: g.MaximumBytes, OldestSeconds: g.OldestAge.Seconds(), MaximumAgeSeconds: o.MaximumAge.Seconds(),
		Denied: g.Denied, ReceivedRate: g.ReceivedRate, CompletedRate: g.CompletedRate,
		Received: g.Received, Completed: g.Completed, Redelivered: g.Redelivered, DeadLettered: g.DeadLettered, Timeouts: g.Timeouts, Dropped: g.Dropped,
		Workers:  []apitypes.ConsumerWorker{},
		Replayed: g.Replayed, Failing: g.Failing, UpgradeQoS: o.UpgradeQoS, QoS0AtRisk: g.QoS0AtRisk, OtherSubscriptions: g.OtherFilters,
	}
	if g.Failing > 0 {
		v.MostFailed = viewFailing(&g.MostFailed)
	}
	if g.DeadLetterErr != nil {
		v.DeadLetterError = g.DeadLetterErr.Error()
	}
	for _, w := range g.Workers {
		v.Workers = append(v.Workers, apitypes.ConsumerWorker{ClientID: w.ClientID, QoS: w.QoS, Inflight: w.Inflight, Completed: w.Completed, StalledSeconds: w.Stalled.Seconds()})
	}
	return v
}

// workerFilter returns the filter that a group's workers subscribe to.
func workerFilter(g *mqtt.ConsumerGroupInfo) string {
	return "$share/" + g.Name + "/" + g.Options.Filter
}

func viewFailing(m *mqtt.FailingMessage) *apitypes.FailingMessage {
	payload := []byte(m.Payload)
	for cut := 1; cut < utf8.UTFMax && m.PayloadBytes > len(m.Payload) && !utf8.Valid(payload); cut++ { // a character may be split
		if shorter := payload[:len(payload)-cut]; utf8.Valid(shorter) {
			payload = shorter
		}
	}
	shown := viewMessage(&packets.Publish{Payload: payload})
	return &apitypes.FailingMessage{
		ID: m.ID, Topic: m.Topic, ClientID: m.ClientID, Attempts: m.Attempts, Payload: shown.Payload, PayloadBase64: shown.PayloadBase64, PayloadBytes: m.PayloadBytes,
	}
}

// consumerGroupFor is tenantView.consumerGroup, without a payload that the caller may not read.
func consumerGroupFor(ctx context.Context, g *mqtt.ConsumerGroup) (view apitypes.ConsumerGroup, visible bool) {
	v := viewOf(ctx)
	view, visible = v.consumerGroup(g)
	if m := view.MostFailed; m != nil && (!identityOf(ctx).may(apitypes.ScopeRead) || !v.mayRead(v.fullTopic(m.Topic))) {
		m.Payload, m.PayloadBase64 = nil, nil
	}
	return view, visible
}
