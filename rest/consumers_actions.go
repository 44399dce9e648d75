package rest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

type replayInput struct {
	Name  string `path:"name" maxLength:"1000"`
	From  string `query:"from" required:"true" maxLength:"100" doc:"The start of the period: a duration before now, such as 6h, or a time." example:"6h"`
	To    string `query:"to" maxLength:"100" doc:"The end of the period (exclusive), in the same format. Default: now."`
	Limit int    `query:"limit" minimum:"0" doc:"The maximum number of messages. Default: no limit."`
}

type skipInput struct {
	Name string `path:"name" maxLength:"1000"`
	ID   uint64 `query:"id" required:"true" doc:"The ID of the group's most_failed message."`
}

func (api *consumerAPI) registerActions(a huma.API) {
	refusals := []int{http.StatusNotFound, http.StatusConflict}
	register(a, operation{
		id: "previewConsumerReplay", method: http.MethodPost, path: "/consumers/{name}/replay/preview", scope: apitypes.ScopeAdmin, tag: "consumers",
		summary: "Count the messages that a replay would deliver", errors: refusals, readOnly: true,
	}, func(ctx context.Context, in *replayInput) (*body[apitypes.ConsumerReplay], error) {
		return api.replay(ctx, in, true)
	})
	register(a, operation{
		id: "replayIntoConsumerGroup", method: http.MethodPost, path: "/consumers/{name}/replay", scope: apitypes.ScopeAdmin, tag: "consumers", asks: true,
		summary: "Append messages from a history to the queue of a consumer group", errors: refusals,
		description: "A history must cover the group's filter. The messages are mixed with new ones. Nothing is evicted: if the response has next, messages are left.",
	}, func(ctx context.Context, in *replayInput) (*body[apitypes.ConsumerReplay], error) {
		return api.replay(ctx, in, false)
	})
	register(a, operation{
		id: "skipFailingMessage", method: http.MethodPost, path: "/consumers/{name}/skip", scope: apitypes.ScopeAdmin, tag: "consumers", asks: true,
		summary: "Dead-letter a message that workers keep failing at", errors: refusals,
		description: "If a worker has the message, it is dead-lettered when it comes back.",
	}, api.skip)
}

func (api *consumerAPI) replay(ctx context.Context, in *replayInput, dryRun bool) (*body[apitypes.ConsumerReplay], error) {
	g, err := api.find(in.Name)
	if err != nil {
		return nil, err
	}
	now := time.Unix(0, questionOf(ctx).pin(time.Now().UnixNano()))
	period, err := (&PeriodInput{From: in.From, To: in.To}).query("#", now)
	if err != nil {
		return nil, err
	}
	if period.To.IsZero() || period.To.After(now) {
		period.To = now
	}
	if !period.From.Before(period.To) {
		return nil, huma.Error422UnprocessableEntity("the period must start in the past, and before its end")
	}
	done, err := replayConfirmed(ctx, g, mqtt.ReplayOptions{From: period.From, To: period.To, Limit: in.Limit, DryRun: dryRun})
	addAudit(ctx, slog.String("since", in.From), slog.Int("messages", done.Messages))
	switch {
	case errors.Is(err, mqtt.ErrNoCoveringHistory):
		return nil, huma.Error409Conflict(err.Error() + "; add one with linnet history add, and later messages can be replayed")
	case errors.Is(err, mqtt.ErrReplayRunning):
		return nil, huma.Error409Conflict(err.Error())
	case err != nil && done.Messages > 0 && !dryRun:
		return nil, problemOf(fmt.Errorf("%w; the %d messages before %s were replayed", err, done.Messages, done.Next.UTC().Format(time.RFC3339Nano)))
	case err != nil:
		return nil, problemOf(err)
	}
	return respond(apitypes.ConsumerReplay{
		Messages: done.Messages, Bytes: done.Bytes, Oldest: done.Oldest.UTC(), To: period.To.UTC(), Next: done.Next.UTC(), Full: done.Full,
	}), nil
}

func replayConfirmed(ctx context.Context, g *mqtt.ConsumerGroup, o mqtt.ReplayOptions) (mqtt.ReplayResult, error) {
	if Asks(ctx) {
		trial := o
		trial.DryRun = true
		found, err := g.Replay(ctx, trial)
		if err == nil {
			err = Confirm(ctx, apitypes.MessagesReplayed.Counting(int64(found.Messages), g.Name()))
		}
		if err != nil {
			return mqtt.ReplayResult{}, err
		}
	}
	return g.Replay(ctx, o)
}

func (api *consumerAPI) skip(ctx context.Context, in *skipInput) (*struct{}, error) {
	g, err := api.find(in.Name)
	if err != nil {
		return nil, err
	}
	addAudit(ctx, slog.Uint64("id", in.ID))
	if m := g.Info().MostFailed; Asks(ctx) {
		if m.ID != in.ID || m.Attempts == 0 { // the caller is looking at another message
			return nil, huma.Error409Conflict(mqtt.ErrNotFailing.Error())
		}
		if err := Confirm(ctx, apitypes.MessageSkipped.Counting(int64(m.Attempts), m.Topic)); err != nil {
			return nil, err
		}
	}
	if err := g.SkipFailing(in.ID); err != nil {
		return nil, huma.Error409Conflict(err.Error())
	}
	return nil, nil
}
