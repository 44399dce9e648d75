package source

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/test/ratetest"
)

func TestNoIntervalExceedsTheLoginRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, wrong := authenticator{guesses: newGuesses(&ReceiverOptions{Password: "short"})}, errors.New("wrong password")
		ratetest.Flood(t, 1, freeGuesses, func(int) bool {
			return errors.Is(l.attempt(netip.IPv6Loopback(), func() error { return wrong }), wrong)
		})
	})
}
