//go:build acceptance

//acceptance:part soak

package crash

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

var soakDuration = flag.Duration("soak", time.Hour, "duration of TestSoak")

// soakConfig limits everything that the load would otherwise grow by design.
const soakConfig = `access: {user_database: true}
tenants: {enabled: true}
history: [{name: data, filters: [+/data/#], keep: {age: 1m}}]
listeners:
  - {id: tcp, protocol: tcp}
  - {id: devices, protocol: tls, tls: {internal_ca: true, hosts: [localhost], verify_client: required, identity: common_name}}
bridges:
  - {name: data, filters: [+/data/#], http: {url: %q, body: "${payload.id}"}}
  - {name: cloud, mqtt: {addresses: [%q], topics: [{filter: +/data/#}, {filter: +/status/+, direction: both}]}}
rules:
  - {name: copy, filters: [+/data/#], when: payload.n == 1, value: payload.n, to: [{publish: "${topic[0]}/copy/${topic[2]}", within: [+/copy/#]}]}
  - name: silent
    filters: [+/status/+]
    silence: 10s
    state: {maximum_keys: 1000, idle_timeout: 20s}
    to: [{publish: "${topic[0]}/silent/${topic[2]}", within: [+/silent/#]}]
`

// soak is a cluster under a load of ever new names. Only the last node is killed, so the others accumulate any leaks.
type soak struct {
	*configSite
	load         *soakLoad
	clients      sync.WaitGroup
	round        int
	tlsAddresses []string // by node
}

// TestSoak checks that memory, goroutines, open files and disk space level off: first during one long term, and then
// across failovers.
func TestSoak(t *testing.T) {
	t.Parallel()
	need.Linux(t, "/proc")
	s := &soak{configSite: newConfigSite(t, 3, 0o600), load: &soakLoad{arrived: map[soakArrival]bool{}}}
	target := httptest.NewServer(s.load)
	defer target.Close()
	s.target = target.Listener.Addr().String()
	remote := mqtttest.NewServer(t, s.load)
	for i, n := range s.nodes {
		s.tlsAddresses = append(s.tlsAddresses, testport.Address(t))
		n.Args = append(n.Args, "--tls-port", s.tlsAddresses[i])
		n.Env = append(n.Env, socket.BatchingVariable+"="+string(socket.BatchingAlternating))
		s.write(n, yamlFile, fmt.Sprintf(soakConfig, target.URL, remote.URL(t)))
		s.must(n.launch())
	}
	s.awaitReady()
	s.elect(s.nodes[0])

	ctx, stop := context.WithCancel(t.Context())
	defer s.clients.Wait()
	defer stop()
	for i, n := range s.nodes {
		name := fmt.Sprint("resident", i)
		s.addTenant(name)
		s.clients.Go(func() { s.load.run(ctx, n.Address, name) })
		s.clients.Go(func() { s.load.work(ctx, n.Address, name) })
		s.clients.Go(func() { s.load.work(ctx, s.nodes[1].Address, name) })
	}
	s.phase("one leader", func() {})
	s.phase("failovers", s.failOver)
}

// phase runs rounds for half of the test, and checks the resources that are in use after each.
func (s *soak) phase(name string, disrupt func()) {
	var samples []soakSample
	for end := time.Now().Add(*soakDuration / 2); time.Now().Before(end); s.round++ {
		messages := s.runRound(disrupt)
		samples = append(samples, s.sample())
		s.t.Logf("%s, round %d: %d messages, %v", name, s.round, messages, samples[len(samples)-1])
	}
	checkLeveling(s.t, name, samples)
}

// runRound returns the number of acknowledged messages, all of which have arrived.
func (s *soak) runRound(disrupt func()) int {
	tenant := s.changeConfiguration()
	kept := s.connectWithCertificate(tenant)
	defer kept.Close()
	disrupt()
	s.elect(s.nodes[0])
	s.checkConnected(kept)
	s.revoke(tenant, kept)

	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	s.clients.Go(func() { s.load.work(ctx, s.nodes[1].Address, tenant) })
	retry.Wait(s.ctx.Done(), 20*time.Second) // the load runs meanwhile
	messages := s.load.takeAcknowledged()
	if len(messages) < 20 { // more than changeConfiguration sends
		s.must(fmt.Errorf("only %d messages were acknowledged in round %d", len(messages), s.round))
	}
	s.eventually(func() error { return s.load.checkArrivals(messages) })
	return len(messages)
}

// addTenant creates a tenant, a user and a consumer group of the same name. A repeated request finds that they exist.
func (s *soak) addTenant(name string) {
	s.call(s.nodes[1], http.MethodPost, "tenants", map[string]any{"name": name, "adopt": true}, http.StatusConflict)
	s.call(s.nodes[1], http.MethodPost, "user-database/users", map[string]any{
		"username": name, "password": soakPassword, "tenant": name, "rules": []any{map[string]any{"allow": true, "action": "all", "topic": "#"}},
	}, http.StatusConflict)
	group := fmt.Sprintf("{name: %s, tenant: %[1]s, filter: data/#, order: client}", name)
	s.call(s.nodes[1], http.MethodPost, "config/consumers", map[string]string{"text": group}, http.StatusUnprocessableEntity)
}

// changeConfiguration replaces a tenant, a rule, a history, a bridge and a ban with ones that have a new name, and returns it.
func (s *soak) changeConfiguration() string {
	n, name, previous := s.nodes[s.round%len(s.nodes)], fmt.Sprint("r", s.round), fmt.Sprint("r", s.round-1)
	for _, list := range []string{"rules/", "history/", "bridges/", "bans/"} {
		s.set(n, list+name, firstValue)
		s.set(n, list+previous, 0)
	}
	s.set(n, "limits.maximum_clients", firstValue+s.round)
	s.call(n, http.MethodPost, "reload", nil)
	s.addTenant(name)
	s.eventually(func() error { return s.load.device(s.ctx, n.Address, name, true) })
	s.call(n, http.MethodDelete, "tenants/"+previous, nil, http.StatusNotFound)
	return name
}

func (s *soak) failOver() {
	last := s.nodes[len(s.nodes)-1]
	s.elect(last)
	s.must(last.End())
	s.awaitReady()
	s.must(last.launch())
	s.awaitReady()
}
