package replica

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/edge"
)

func unlinked(t *testing.T) *uplinks {
	t.Helper()
	return &uplinks{dialer: &relay{ctx: t.Context(), log: func() *slog.Logger { return slog.New(slog.DiscardHandler) }}}
}

// fakeNode is a node without a link to a leader.
type fakeNode struct {
	leaderFinder
	quorum, leased, joining bool
}

func (n fakeNode) ReachesQuorum() bool { return n.quorum }

func (n fakeNode) IsJoining() bool { return n.joining }

func (n fakeNode) newKeeper() *edge.Keeper {
	return edge.NewKeeper(edge.KeeperOptions{Timeout: relayTimeout, Leased: func() bool { return n.leased }})
}

func TestHealthCheckWithoutALeader(t *testing.T) {
	for _, tt := range []struct {
		since time.Duration
		node  fakeNode
		want  bool
	}{
		{10 * time.Second, fakeNode{quorum: true}, true},
		{10 * time.Second, fakeNode{quorum: true, joining: true}, false},
		{time.Second, fakeNode{}, false},
		{relayTimeout, fakeNode{quorum: true}, false},
		{time.Minute, fakeNode{quorum: true, leased: true}, true},
		{2 * time.Minute, fakeNode{quorum: true, leased: true}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			u, began := unlinked(t), time.Now()
			u.lostAt, u.node, u.keeper = began.Add(-tt.since), tt.node, tt.node.newKeeper()
			if got := u.healthy(t.Context()); got != tt.want || time.Since(began) >= time.Second {
				t.Errorf("%+v: got %t after %v", tt, got, time.Since(began))
			}
		})
	}
}

func TestRelayedListenerIsChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, err := config.Parse("f", []byte("listeners: [{id: l, protocol: coap}]\ncluster: {join: ['127.0.0.1:1']}"))
		if err != nil {
			t.Fatal(err)
		}
		u := unlinked(t)
		u.checkListener(cfg, "l", true)
		_, conn := net.Pipe()
		if _, err := u.check.guardRelay(t.Context(), "l", conn); !errors.Is(err, errNoLink) {
			t.Errorf("before the leader's settings are known: %v", err)
		}
		matching := accessSettings(func() *config.Config { return cfg }, new(fileDigests), func() bool { return false })()
		u.updateCheck(func(c *listenerCheck) { c.leader, c.current = matching, true })
		client, conn := net.Pipe()
		stop, err := u.check.guardRelay(t.Context(), "l", conn)
		if err != nil {
			t.Fatal(err)
		}
		u.updateCheck(func(c *listenerCheck) { c.leader = "{}" })
		io.Copy(io.Discard, client) // until it is closed
		stop()
		if _, err := u.check.guardRelay(t.Context(), "l", conn); !errors.Is(err, errRefusedListener) {
			t.Errorf("after the leader has removed the listener: %v", err)
		}
	})
}
