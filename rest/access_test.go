package rest

import (
	"context"
	"errors"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestExplainAccess(t *testing.T) {
	t.Parallel()
	var request AccessQuestion
	a := newTestAPI(t, func(o *Options) {
		o.Explain = func(_ context.Context, q AccessQuestion) (apitypes.AccessAnswer, error) {
			request = q
			if q.Topic == "#/x" {
				return apitypes.AccessAnswer{}, errors.New("no filter")
			}
			return apitypes.AccessAnswer{Decision: "deny", Rule: "no rule fits"}, nil
		}
	})
	got := want[apitypes.AccessAnswer](a, 200, "GET", "/api/v1/access/explain?action=subscribe&topic=a%2F%23&client_id=c&username=u&remote=%3A%3A1&listener=l", "")
	if got.Decision != "deny" || got.Rule != "no rule fits" || got.Steps == nil {
		t.Errorf("%+v", got)
	}
	if request != (AccessQuestion{"subscribe", "a/#", "c", "u", "::1", "l", "c"}) {
		t.Errorf("asked %+v", request)
	}
	for path, status := range map[string]int{
		"/api/v1/access/explain":                                422,
		"/api/v1/access/explain?action=fly":                     422,
		"/api/v1/access/explain?action=subscribe&topic=%23%2Fx": 422,
	} {
		if got, text := a.text("GET", path, ""); got != status {
			t.Errorf("%s: %d %s, want %d", path, got, text, status)
		}
	}
	if status, text := newTestAPI(t).text("GET", "/api/v1/access/explain?action=connect", ""); status != 501 {
		t.Errorf("%d %s", status, text)
	}
}
