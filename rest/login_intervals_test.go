package rest

import (
	"net/http"
	"testing"

	"github.com/linnetmq/linnet/test/ratetest"
)

func TestNoIntervalExceedsTheLoginRate(t *testing.T) {
	t.Parallel()
	whileTimeStands(t, testSecret, func(t *testing.T, _ *Keys, get getter) {
		ratetest.Flood(t, forgivenPerSecond, freeFailures, func(int) bool {
			return get("/api/v1/stats", asAdmin("guess")).Code == http.StatusUnauthorized
		})
	})
}
