package rest

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Of two people who have read the same, the second one is refused.
func TestIfMatch(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ read, method, path, body string }{
		{"/log-level", "PUT", "/log-level", `{"level":"debug"}`},
		{"/bans", "POST", "/bans", `{"client_id":"noisy"}`},
		{"/bans", "DELETE", "/bans?username=banned", ""},
		{"/users/joe", "DELETE", "/users/joe", ""},
	} {
		t.Run(tt.method+tt.path, func(t *testing.T) {
			t.Parallel()
			a := populated(t)
			tag := a.do("GET", "/api/v1"+tt.read, "").Header.Get("ETag")
			if !strings.HasPrefix(tag, `"`) {
				t.Fatalf("ETag %q", tag)
			}
			change := func(tags string) int {
				return a.do(tt.method, "/api/v1"+tt.path, tt.body, header("If-Match", tags)).StatusCode
			}
			if status := change(`"older"`); status != http.StatusPreconditionFailed {
				t.Errorf("with another tag: %d", status)
			}
			var done, refused atomic.Int32
			var people sync.WaitGroup
			for _, tags := range []string{tag, "W/" + tag, `"older", ` + tag} {
				people.Go(func() {
					switch status := change(tags); {
					case status < 300:
						done.Add(1)
					case status == http.StatusPreconditionFailed:
						refused.Add(1)
					}
				})
			}
			people.Wait()
			if done.Load() != 1 || refused.Load() != 2 {
				t.Errorf("%d were done and %d refused, want 1 and 2", done.Load(), refused.Load())
			}
		})
	}
}

func TestMatches(t *testing.T) {
	t.Parallel()
	for tags, want := range map[string]bool{`"a"`: true, `W/"a"`: true, `"b" , "a"`: true, `*`: true, `"b"`: false, `"aa"`: false, `""`: false} {
		if etagMatches(tags, "a") != want {
			t.Errorf("%s: want %t", tags, want)
		}
	}
}
