package authority

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtt"
)

func TestOnlyAClientThatSendsAnAddressGetsItAsADNSName(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server := mqtt.New(bridgetest.NewDisk().Options(t))
	defer server.Close()
	cfg, err := config.Parse("linnet.yaml", []byte("listeners: [{id: own, protocol: tls, tls: {internal_ca: true, hosts: [box.test, 192.0.2.7]}}]"))
	check(err)
	leader, err := New(server, slog.New(slog.DiscardHandler)).Serve(t.Context(), cfg, nil)
	check(err)
	text, err := json.Marshal(leader)
	check(err)
	follower, followerOf06 := new(Served), new(Served)
	check(json.Unmarshal(text, follower))
	check(json.Unmarshal([]byte(strings.Replace(string(text), `"by_address"`, `"unknown"`, 1)), followerOf06))
	for i, tc := range []struct {
		served           *Served
		serverName, want string
	}{
		{leader, "", "box.test"},
		{leader, "box.test", "box.test"},
		{leader, "192.0.2.7", "box.test 192.0.2.7"},
		{follower, "", "box.test"},
		{follower, "192.0.2.7", "box.test 192.0.2.7"},
		{followerOf06, "192.0.2.7", "box.test"},
	} {
		leaf := tc.served.ListenerFor("own", tc.serverName).Leaf
		if strings.Join(leaf.DNSNames, " ") != tc.want || leaf.VerifyHostname("192.0.2.7") != nil {
			t.Errorf("case %d: got %v and %v, want the names %q", i, leaf.DNSNames, leaf.IPAddresses, tc.want)
		}
	}
}
