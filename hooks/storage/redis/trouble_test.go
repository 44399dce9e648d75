package redis_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/redis"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testport"
)

// A broker that is started soon after its predecessor has died waits until the lease of
// that one ends: one attempt is enough.
func TestStoreAfterCrash(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	store := soon(t, s)
	retain(store, "kept")
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if err := s.client.Do(t.Context(), "set", "{linnet}:owner", "dead", "ex", 1).Err(); err != nil { // what a kill leaves
		t.Fatal(err)
	}
	wantRetained(t, s, "kept")
}

// A server that makes room by removing keys takes the index of the store or its records:
// the broker must not go on as if they were there, and the next one has what is left.
func TestStoreRemovedByServer(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name    string
		removed []any
		left    []string
	}{
		{"index", []any{"{linnet}:k"}, []string{"a", "b"}},
		{"records", []any{"{linnet}:v"}, nil},
		{"both", []any{"{linnet}:k", "{linnet}:v"}, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := startServer(t)
			store := soon(t, s)
			retain(store, "a")
			retain(store, "b")
			eventually(t, "the messages", func() bool { return store.Pending() == 0 })
			if err := s.client.Do(t.Context(), append([]any{"del"}, test.removed...)...).Err(); err != nil {
				t.Fatal(err)
			}
			becomesLost(t, store, "the Redis server has lost the store's data")
			wantRetained(t, s, test.left...)
		})
	}
}

// The policies that would remove records are warned of at the start, with the cure.
func TestEvictionPolicies(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		policy, memory string
		warned         bool
	}{
		{"allkeys-lru", "100mb", true},
		{"allkeys-random", "100mb", true},
		{"allkeys-lru", "0", false}, // it never has to
		{"volatile-ttl", "100mb", false},
		{"noeviction", "100mb", false},
	} {
		t.Run(test.policy+" "+test.memory, func(t *testing.T) {
			t.Parallel()
			s := startServer(t, "--appendonly", "yes", "--maxmemory", test.memory, "--maxmemory-policy", test.policy)
			var log bytes.Buffer
			store, err := redis.NewStore(redis.Options{URL: s.url(), Logger: slog.New(slog.NewTextHandler(&log, nil))}, storage.Options{})
			if err != nil {
				t.Fatal(err)
			}
			if err := store.Close(); err != nil {
				t.Error(err)
			}
			if warned := strings.Contains(log.String(), "maxmemory-policy noeviction"); warned != test.warned {
				t.Errorf("warned: %v, want %v: %s", warned, test.warned, log.String())
			}
		})
	}
}

// In a cluster the store is found from any server, and found again when it has moved.
func TestCluster(t *testing.T) {
	t.Parallel()
	asked, port, _ := startClusterNode(t)
	owner, ownerPort, ownerBus := startClusterNode(t)
	ctx := t.Context()
	if err := owner.client.Do(ctx, "cluster", "addslotsrange", 0, 16383).Err(); err != nil {
		t.Fatal(err)
	}
	if err := asked.client.Do(ctx, "CLUSTER", "MEET", "127.0.0.1", ownerPort, ownerBus).Err(); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*server{asked, owner} {
		eventually(t, "the cluster", func() bool {
			info, err := s.client.Do(context.Background(), "cluster", "info").Text()
			return err == nil && strings.Contains(info, "cluster_state:ok")
		})
	}
	open := func() *redis.Store {
		t.Helper()
		store, err := redis.Open(redis.Options{URL: fmt.Sprintf("redis://127.0.0.1:%d/0", port), Owner: "a"})
		if err != nil {
			t.Fatal(err)
		}
		return store
	}
	store := open()
	if err := store.Apply(put("k", "v"), true); err != nil {
		t.Error(err)
	}
	mustClose(t, store)
	if n := owner.client.Do(ctx, "hlen", "{linnet}:v").Val(); n != int64(1) {
		t.Errorf("the server of the keys has %d records, want 1", n)
	}
	store = open()
	want(t, store, "k", "v")
	mustClose(t, store)
}

// startClusterNode starts a server that is a cluster of its own; bus is its port for others
// in the cluster.
func startClusterNode(t *testing.T) (s *server, port, bus int) {
	t.Helper()
	port, bus = testport.Number(t), testport.Number(t)
	return startServer(t, "--cluster-enabled", "yes", "--bind", "127.0.0.1",
		"--port", strconv.Itoa(port), "--cluster-port", strconv.Itoa(bus)), port, bus
}

// While the server's memory is full a broker starts, and clients return and take their messages.
func TestClientsMakeRoomOnFullServer(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	start := func() *mqtttest.Server {
		store, err := redis.NewStore(redis.Options{URL: s.url()}, storage.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return mqtttest.NewServerWith(t, &mqtt.Options{Store: store})
	}
	away := &packets.Connect{ClientID: "away", Version: packets.V311}
	broker := start()
	c := mqtttest.Dial(t, broker, away)
	c.Subscribe("t", 1)
	c.Disconnect(0)
	if err := broker.Publish("t", []byte("x"), false, 1); err != nil {
		t.Fatal(err)
	}
	if err := broker.Close(); err != nil {
		t.Fatal(err)
	}
	if err := s.client.Do(t.Context(), "config", "set", "maxmemory", "1").Err(); err != nil {
		t.Fatal(err)
	}
	broker = start()
	c = mqtttest.Dial(t, broker, away)
	if got := c.Message(); !c.Connack.SessionPresent || string(got.Payload) != "x" {
		t.Errorf("session present %v, message %q", c.Connack.SessionPresent, got.Payload)
	}
	c.Disconnect(0)
	eventually(t, "room", func() bool {
		keys, err := s.client.Do(t.Context(), "zrange", "{linnet}:k", "[q", "(r", "bylex").StringSlice()
		return err == nil && len(keys) == 0
	})
	if err := broker.Close(); err != nil {
		t.Error(err)
	}
}
