package manage

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

// A broker of release 0.8 ignores the request for a question, and would delete at once.
func TestDeletionAsksIfTheBrokerDoesNot(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]bool{"": false, "y\n": true} {
		var deleted atomic.Bool
		old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			deleted.CompareAndSwap(false, r.Method == http.MethodDelete)
			_, _ = io.WriteString(w, "{}")
		}))
		t.Cleanup(old.Close)
		cmd := newDeleteRetained(cli.Streams{Out: io.Discard})
		cmd.SetIn(strings.NewReader(answer))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs([]string{"#", "--api", old.URL, "--api-key", "k"})
		if err := cmd.Execute(); (err == nil) != want || deleted.Load() != want {
			t.Errorf("answer %q: deleted: %t, %v", answer, deleted.Load(), err)
		}
	}
}
