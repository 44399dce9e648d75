package manage

import (
	"context"
	"net/http"
	"net/url"

	"github.com/linnetmq/linnet/rest"
)

// Explain asks the broker that runs with a data directory for its decision on a request.
func Explain(ctx context.Context, dataDir string, q rest.AccessQuestion) (answer rest.AccessAnswer, err error) {
	api, err := (&apiFlags{data: dataDir}).client()
	if err != nil {
		return answer, err
	}
	query := url.Values{}
	for name, value := range map[string]string{
		"action": q.Action, "topic": q.Topic, "client_id": q.ClientID, "username": q.Username, "remote": q.Remote, "listener": q.Listener,
	} {
		set(query, name, value)
	}
	err = api.call(ctx, http.MethodGet, "/access/explain", query, nil, &answer)
	return answer, err
}
