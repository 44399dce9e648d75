package replica

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestLocalAPIAnswersOnlyForTheNode(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdefghij"
	api, err := newLocalAPI(&rest.Options{
		Secret: secret, Logger: slog.New(slog.DiscardHandler), Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
		Reload: func(context.Context) (apitypes.Reloaded, error) { return apitypes.Reloaded{}, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer api.close()
	for _, tt := range []struct {
		to                     http.Handler
		method, path, password string
		want                   int
	}{
		{api, http.MethodGet, "/metrics", secret, http.StatusServiceUnavailable},
		{api, http.MethodGet, "/metrics?scope=node", secret, http.StatusOK},
		{api, http.MethodGet, "/api/v1/clients?scope=node", secret, http.StatusServiceUnavailable},
		{api, http.MethodPost, "/api/v1/reload", secret, http.StatusOK},
		{api.broker, http.MethodPost, "/api/v1/reload", secret, http.StatusServiceUnavailable}, // embedders rely on rest.Options.Away
		{api, http.MethodGet, "/metrics?scope=node", "wrong", http.StatusUnauthorized},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), tt.method, "http://localhost"+tt.path, http.NoBody)
		r.SetBasicAuth("admin", tt.password)
		if tt.to.ServeHTTP(w, r); w.Code != tt.want {
			t.Errorf("%s %s: got %d, want %d", tt.method, tt.path, w.Code, tt.want)
		}
	}
}
