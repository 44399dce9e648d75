package alarms

import (
	"context"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// NotificationTest is the result of sending a test notification.
type NotificationTest struct {
	Channels []ChannelResult `json:"channels" nullable:"false"`
}

// ChannelResult is the result for one channel.
type ChannelResult struct {
	Name  string `json:"name" example:"webhook"`
	Error string `json:"error,omitzero" doc:"Omitted if the server has accepted the notification."`
}

// testTimeout is shorter than the timeouts of the API's clients, so that they receive the cause.
const testTimeout = 8 * time.Second

// testChannels sends a notification to every channel. It bypasses the queues and the rate limit.
func (l *List) testChannels(ctx context.Context, _ *struct{}) (*struct{ Body NotificationTest }, error) {
	l.mu.Lock()
	channels, outboxes := l.channels, l.Outboxes
	l.mu.Unlock()
	if len(channels) == 0 {
		return nil, huma.Error409Conflict("no notifications are configured; set alarms.webhook.url or alarms.mail")
	}
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	results := make([]ChannelResult, len(channels))
	var sending sync.WaitGroup
	for i, c := range channels {
		results[i].Name = c.Name
		sending.Go(func() {
			if err := c.test(ctx, []apitypes.Alarm{{Name: "test", Text: "this is a test notification", Help: "none", Since: time.Now()}}); err != nil {
				results[i].Error = oneLine(err.Error())
				return
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			outboxes[c.Name].serverAccepted(time.Now())
		})
	}
	sending.Wait()
	return &struct{ Body NotificationTest }{NotificationTest{results}}, nil
}
