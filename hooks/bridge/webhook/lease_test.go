package webhook_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/internal/leasetest"
	"github.com/linnetmq/linnet/hooks/bridge/webhook"
)

func TestNothingIsSentWithoutTheLease(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer s.Close()
	target, err := webhook.New(webhook.Options{URL: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	leasetest.Run(t, target, "a")
}
