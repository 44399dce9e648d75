package rest_test

import (
	"log/slog"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Neither wrong passwords nor repeated requests cause an unlimited number of hash computations.
func TestAccountHashesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hashes := 0
		h, err := rest.New(rest.Options{Server: mqtt.New(nil), Logger: slog.New(slog.DiscardHandler), Accounts: []rest.Account{{
			Name: "ann", Password: "a hash", Scopes: []apitypes.Scope{apitypes.ScopeRead},
			Verify: func(password []byte) bool { hashes++; return string(password) == "right" },
		}}})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		for i, step := range []struct {
			after    time.Duration
			password string
			accepted bool
			hashes   int
		}{{0, "wrong", false, 20}, {0, "right", false, 20}, {time.Minute, "right", true, 21}, {0, "wrong", false, 21}, {0, "right", false, 21}} {
			<-time.After(step.after)
			for range 50 {
				_, err = h.LogIn(httptest.NewRequest("POST", "/", nil), "ann", step.password)
			}
			if (err == nil) != step.accepted || hashes != step.hashes {
				t.Errorf("step %d: got %v after %d hashes, want %+v", i, err, hashes, step)
			}
		}
	})
}
