package released

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// format2Dir is the folder of a release that holds its stores of format 2. Releases before 0.3.0 have none.
const format2Dir = "format2"

// deployment is a set of brokers whose data directories are archived together.
type deployment struct {
	name        string
	fill, check func(t *testing.T, program, dir string)
}

func deployments() []deployment {
	all := []deployment{{"cluster", fillCluster, checkCluster}}
	for _, engine := range engines {
		all = append(all, deployment{
			name: engine,
			fill: func(t *testing.T, program, dir string) {
				t.Helper()
				s := serve(t, engine, program, dir, historyConfig(t)...)
				s.fillFormat2()
				s.kill()
				if engine == "badger" { // see writeStore
					mustBeSound(t, program, dir)
				}
			},
			check: func(t *testing.T, program, dir string) {
				t.Helper()
				if engine != "redis" {
					mustBeSound(t, program, dir)
				}
				s := serve(t, engine, program, dir, historyConfig(t)...)
				defer s.kill()
				s.checkFormat2()
			},
		})
	}
	return all
}

// TestStoresOfFormat2 opens the stores with history, delayed messages and a cluster that releases wrote.
func TestStoresOfFormat2(t *testing.T) {
	t.Parallel()
	self := program.Linnet(t)
	for _, version := range versions(t) {
		if version == "0.1.0" || version == "0.2.0" {
			continue
		}
		for _, d := range deployments() {
			t.Run(version+"/"+d.name, func(t *testing.T) {
				t.Parallel()
				program.SkipSlowRecording(t, version, d.name)
				dir := t.TempDir()
				unpack(t, filepath.Join("testdata", version, format2Dir, d.name+".tar.gz"), dir)
				d.check(t, self, dir)
			})
		}
	}
}

// writeDeployments has a program fill deployments, and archives them in a new folder.
func writeDeployments(t *testing.T, program, folder string, all []deployment) {
	t.Helper()
	if err := os.Mkdir(folder, 0o750); err != nil {
		t.Fatal(err)
	}
	for _, d := range all {
		dir := t.TempDir()
		d.fill(t, program, dir)
		pack(t, dir, filepath.Join(folder, d.name+".tar.gz"))
	}
}

func historyConfig(t *testing.T) (args []string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(file, []byte("history: [{name: kept, filters: [kept/#]}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--config", file}
}

// fillFormat2 leaves a history, a subscriber in the middle of it, an exclusive subscription, and
// delayed messages that are due a minute later.
func (s *server) fillFormat2() {
	s.t.Helper()
	publisher := s.connect(durable("publisher", true), false)
	publisher.Send(&packets.Publish{Topic: "kept/1", Payload: []byte("one"), QoS: 1, PacketID: 50, Properties: full()})
	mqtttest.Expect[*packets.Puback](publisher)
	publisher.Publish("kept/2", "two", 1, false)
	publisher.Publish("kept/1", long, 1, false)

	reader := s.connect(durable("history reader", true), false)
	reader.Subscribe("$history/10/kept/#", 1)
	mqtttest.Expect[*packets.Publish](reader) // not acknowledged
	reader.Close()

	worker := s.connect(durable("worker", true), false)
	worker.Subscribe("$exclusive/later/#", 2)
	worker.Disconnect(0)
	publisher.Send(&packets.Publish{Topic: "$delayed/60/later/1", Payload: []byte("one"), QoS: 1, PacketID: 51, Properties: full()})
	mqtttest.Expect[*packets.Puback](publisher)
	publisher.Publish("$delayed/60/later/2", long, 2, true)
}

// checkFormat2 finds what fillFormat2 left.
func (s *server) checkFormat2() {
	s.t.Helper()
	visitor := s.connect(durable("visitor", true), false)
	if code := visitor.Subscribe("$exclusive/later/#", 1); code != packets.ErrQuotaExceeded {
		s.t.Errorf("a second exclusive subscription: %v", code)
	}
	visitor.Subscribe("$history/10/kept/#", 1)
	for _, c := range []*mqtttest.Client{visitor, s.connect(durable("history reader", false), true)} {
		for _, w := range []packets.Publish{
			{Topic: "kept/1", Payload: []byte("one"), QoS: 1, Properties: full()},
			{Topic: "kept/2", Payload: []byte("two"), QoS: 1},
			{Topic: "kept/1", Payload: []byte(long), QoS: 1},
		} {
			pk := c.Message()
			if len(pk.Properties.User) == 0 || pk.Properties.User[0].Key != "at" {
				s.t.Fatalf("a message from the history has no time: %+v", pk)
			}
			if pk.Properties.User = pk.Properties.User[1:]; !same(pk, &w) {
				s.t.Errorf("have %+v\nwant %+v", pk, w)
			}
		}
		c.Ping()
	}
	want(s.t, s.connect(durable("worker", false), true), []packets.Publish{
		{Topic: "later/1", Payload: []byte("one"), QoS: 1, Properties: full()},
		{Topic: "later/2", Payload: []byte(long), QoS: 2},
	})
	visitor.Subscribe("later/2", 1)
	if pk := visitor.Message(); !pk.Retain || string(pk.Payload) != long {
		s.t.Errorf("the retained delayed message: %+v", pk)
	}
}

// hosts returns loopback addresses for the nodes in dir. They are part of the archive, since Raft stores them.
func hosts(t *testing.T, dir string) []string {
	t.Helper()
	need.LoopbackAliases(t)
	file := filepath.Join(dir, "hosts")
	text, err := os.ReadFile(file)
	if os.IsNotExist(err) {
		text = fmt.Appendf(nil, "%[1]s1 %[1]s2 %[1]s3", fmt.Sprintf("127.251.%d.%d", rand.IntN(250), 1+rand.IntN(25)))
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(text))
}

func clusterPeers(t *testing.T, dir string) (peers []string) {
	t.Helper()
	for _, h := range hosts(t, dir) {
		peers = append(peers, h+":7401")
	}
	return peers
}

// startCluster starts three nodes and returns when one of them leads.
func startCluster(t *testing.T, program, dir string) *server {
	t.Helper()
	var nodes []*crash.Process
	peers := clusterPeers(t, dir)
	for i, peer := range peers {
		nodes = append(nodes, &crash.Process{
			Program: program, Dir: filepath.Join(dir, fmt.Sprint("node", i)), Patience: 2 * time.Minute,
			Env:  []string{"LINNET_ADMIN_ADDRESS=off", "LINNET_SESSIONS_WILL_RESTART_DELAY=1s"},
			Args: append(historyConfig(t), "--allow-anonymous", "--cluster", peer, "--cluster-peers", strings.Join(peers, ",")),
		})
	}
	return startNodes(t, nodes)
}

// startNodes starts a cluster or a single broker, and returns the node that is ready. Killing it kills all.
func startNodes(t *testing.T, nodes []*crash.Process) *server {
	t.Helper()
	cluster := &server{t: t, process: new(crash.Process)}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var starting sync.WaitGroup
	dials, errs := make([]dialer, len(nodes)), make([]error, len(nodes))
	for i, p := range nodes {
		cluster.stop = append(cluster.stop, func() { _ = p.End() }) // it may not have started
		starting.Go(func() {
			defer cancel() // only the leader reports that it is ready
			dials[i], errs[i] = p.Start(ctx)
		})
	}
	starting.Wait()
	leader := slices.Index(errs, nil)
	if leader < 0 {
		cluster.kill()
		t.Fatal(errors.Join(errs...))
	}
	cluster.process, cluster.dial = nodes[leader], dials[leader]
	return cluster
}

func fillCluster(t *testing.T, program, dir string) {
	t.Helper()
	s := startCluster(t, program, dir)
	defer s.kill()
	s.fillFormat2()
}

func checkCluster(t *testing.T, program, dir string) {
	t.Helper()
	s := startCluster(t, program, dir)
	defer s.kill()
	s.checkFormat2()
}
