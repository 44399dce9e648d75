package bridges

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestPasswordFileIsReadForEachAttempt(t *testing.T) {
	t.Parallel()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	file := filepath.Join(t.TempDir(), "password")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("old\n")
	cfg := configOf(t, fmt.Sprintf("bridges: [{name: b, mqtt: {addresses: ['mqtt://%s'], username: u, password_file: '%s', retry_minimum: 1ms, retry_maximum: 1ms, topics: [{filter: a}]}}]", l.Addr(), file))
	target, err := newTarget(&cfg.Bridges[0], slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	bridgetest.Open(t, target)
	for _, step := range []struct{ want, next string }{{"old", "new\n"}, {"new", ""}, {"new", "newer"}, {"newer", ""}} {
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		c := mqtttest.NewClient(t, conn, packets.V5)
		if got := string(mqtttest.Expect[*packets.Connect](c).Password); got != step.want {
			t.Errorf("the password is %q, want %q", got, step.want)
		}
		write(step.next)
		c.Send(&packets.Connack{Code: packets.ErrBadUsernameOrPassword})
		conn.Close()
	}
}
