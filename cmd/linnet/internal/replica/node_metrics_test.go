package replica

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
)

func TestEdgeMetricsWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &gateway{links: new(uplinks), metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		request := func(path, token string) *http.Request {
			r := httptest.NewRequest(http.MethodGet, path, nil)
			r.Header.Set("Authorization", "Bearer "+token)
			return r
		}
		g.scrapers.remember(request("/metrics", "known"))
		for _, tt := range []struct {
			after       time.Duration
			path, token string
			want        int
		}{
			{time.Minute, "/metrics?scope=node", "known", 200},
			{0, "/metrics", "known", 503},
			{0, "/metrics?scope=node", "other", 503},
			{0, "/api/v1/reload", "known", 503},
			{time.Hour, "/metrics?scope=node", "known", 503},
		} {
			<-time.After(tt.after)
			w := httptest.NewRecorder()
			if (&followerAPI{gateway: g}).answerWithoutLeader(w, request(tt.path, tt.token)); w.Code != tt.want {
				t.Errorf("%+v: status %d", tt, w.Code)
			}
		}
	})
}

func TestDivergenceIsCritical(t *testing.T) {
	got := divergenceAlarms(cluster.Status{Machines: []cluster.Machine{{Address: "a"}, {Address: "b", Diverged: true}}})
	if len(got) != 1 || got[0].Subject != "b" || !got[0].Critical {
		t.Errorf("the alarms are %+v", got)
	}
}
