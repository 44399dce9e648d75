package manage

import (
	"context"
	"net/http"
	"net/url"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Explainer asks a running broker for its decision on a request.
type Explainer struct {
	api   apiFlags
	flags *pflag.FlagSet
}

// Register defines the flags that select the broker.
func (e *Explainer) Register(flags *pflag.FlagSet) {
	e.flags = pflag.NewFlagSet("", pflag.ContinueOnError)
	e.api.register(e.flags)
	e.flags.VisitAll(func(f *pflag.Flag) {
		if f.Name != "json" {
			flags.AddFlag(f)
		}
	})
}

// Explain returns the decision. dataDir, unless it is empty, replaces the default of --data.
func (e *Explainer) Explain(ctx context.Context, dataDir string, q rest.AccessQuestion) (answer apitypes.AccessAnswer, err error) {
	if dataDir != "" && !e.flags.Changed("data") {
		e.api.data = dataDir
	}
	api, err := e.api.client()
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
