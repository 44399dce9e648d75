package listeners_test

import (
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/listeners"
)

func TestPagesAcceptLargeTokens(t *testing.T) {
	t.Parallel()
	l := listeners.NewHTTP("api", "127.0.0.1:0", &listeners.Config{MaximumHeaderBytes: 80 << 10}, http.NotFoundHandler())
	if err := l.Listen(slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	server.Go(func() { l.Serve(nil) })
	defer server.Wait()
	defer l.Close(t.Context())
	request, _ := http.NewRequest(http.MethodGet, "http://"+l.Address(), nil)
	request.Header.Set("Authorization", "Bearer "+strings.Repeat("x", 64<<10))
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	if response.Body.Close(); response.StatusCode != http.StatusNotFound {
		t.Errorf("the request did not reach the handler: %s", response.Status)
	}
}
