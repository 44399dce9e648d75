package rest

import (
	"context"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// retainedSelection is the retained messages that a request deletes.
type retainedSelection struct {
	server *mqtt.Server
	topics []string
	// evenIfReplaced also deletes a later message on one of the topics.
	evenIfReplaced bool
}

// isCovered is false for a message that was published after the caller was asked.
func isCovered(ctx context.Context, m mqtt.RetainedMessage) bool {
	return m.PublishedAt.IsZero() || questionOf(ctx).covers(m.PublishedAt.UnixNano())
}

func (s *retainedSelection) add(ctx context.Context, m mqtt.RetainedMessage) {
	if viewOf(ctx).mayWrite(m.Topic) && isCovered(ctx, m) {
		s.topics = append(s.topics, m.Topic)
	}
}

// addAll takes the filter as the caller has written it.
func (s *retainedSelection) addAll(ctx context.Context, filter string) error {
	return s.server.EachRetained(viewOf(ctx).selector(filter), func(m mqtt.RetainedMessage) bool {
		s.add(ctx, m)
		return true
	})
}

func (s *retainedSelection) addPage(ctx context.Context, in *deleteRetainedInput) (next string, err error) {
	page, err := s.server.Retained(mqtt.RetainedQuery{Filter: viewOf(ctx).selector(in.Filter), After: in.Cursor, Limit: in.Limit})
	for _, m := range page.Messages {
		s.add(ctx, m)
	}
	return page.Next, err
}

func (s *retainedSelection) effect(filter string) apitypes.Effect {
	return apitypes.RetainedDeleted.Counting(int64(len(s.topics)), filter)
}

// clear returns the number of deleted messages, even after an error. It stops if the caller has gone.
func (s *retainedSelection) clear(ctx context.Context) (deleted int, err error) {
	for _, topic := range s.topics {
		if err := ctx.Err(); err != nil {
			return deleted, err
		}
		if m, found := s.server.RetainedMessage(topic); !found || !s.evenIfReplaced && !isCovered(ctx, m) {
			continue
		}
		cleared, err := s.server.ClearRetained(topic)
		if err != nil {
			return deleted, err
		}
		if cleared {
			deleted++
		}
	}
	return deleted, nil
}
