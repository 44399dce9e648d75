package bridges

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// dismiss ends a rule's alarm for a topic, or for all topics if that is "". It reports whether there was one.
func (fs *findings) dismiss(rule, topic string) (found bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	named := fs.findLocked(rule, topic)
	for _, f := range fs.byRule[rule] {
		if f.isActive() && (topic == "" || f == named) {
			fs.endLocked(f, apitypes.AlarmDismissed)
			found = true
		}
	}
	return found
}

type dismissInput struct {
	Name  string `path:"name" maxLength:"100"`
	Topic string `query:"topic" maxLength:"65535" doc:"Default: all topics."`
}

func (fs *findings) addRoutes(h rest.Host) {
	op := h.Describe("dismissRuleAlarms", http.MethodDelete, "/rules/{name}/alarms", "Dismiss a rule's alarms until it raises them again")
	huma.Register(h.API, op, func(ctx context.Context, in *dismissInput) (*struct{}, error) {
		h.Audit(ctx, slog.String("topic", in.Topic))
		if !fs.dismiss(in.Name, in.Topic) {
			return nil, huma.Error404NotFound("no active alarm has this rule and topic; an alarm's subject shows them as RULE: TOPIC")
		}
		if err := fs.save(ctx); err != nil {
			return nil, huma.Error503ServiceUnavailable("the alarm is dismissed, but may return after a restart: " + err.Error())
		}
		return nil, nil
	})
}
