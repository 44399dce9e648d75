package edge_test

import (
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/edgetest"
)

func connectWithWill(keepAlive uint16) *packets.Connect {
	pk := mqtttest.Connect("c")
	pk.KeepAlive, pk.WillFlag, pk.Will = keepAlive, true, packets.Will{Topic: "will", Payload: []byte("c")}
	return pk
}

// watchWills subscribes through a new link, which further clients use too.
func watchWills(t *testing.T, s *mqtttest.Server) *mqtttest.Client {
	t.Helper()
	relink(t, s, edgetest.Options{})
	sub := dial(t, s, "sub")
	sub.Subscribe("will", 0)
	return sub
}

func expectDelayedWill(t *testing.T, sub *mqtttest.Client) {
	t.Helper()
	began := time.Now()
	if mqtttest.ExpectWithin[*packets.Publish](sub, 2*willDelay); time.Since(began) < willDelay {
		t.Errorf("the Will came after %v, want at least %v", time.Since(began), willDelay)
	}
}

func TestLoadBalancerClosesAClientOfALeavingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := linked(t, edgetest.Options{Leaving: func() bool { return true }})
		c := dialWithWill(t, s, "c")
		sub := watchWills(t, s)
		c.Close()
		expectDelayedWill(t, sub)
	})
}

func TestKeepAliveWhileTheNodeHangs(t *testing.T) {
	for _, resumes := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var conn pausable
			s, _ := linked(t, conn.options(edge.DefaultTiming))
			c := mqtttest.Dial(t, s, connectWithWill(1))
			sub := watchWills(t, s)
			if resumes {
				time.AfterFunc(3*time.Second, conn.pause())
				c.Ping()
				sub.Ping() // fails if there is a Will
			} else {
				t.Cleanup(conn.pause())
				expectDelayedWill(t, sub)
			}
		})
	}
}

func TestKeepAliveWhileAHookBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t, onPublish(func(string) { <-time.After(time.Minute) }))
		pk := mqtttest.Connect("c")
		pk.KeepAlive = 2
		c := mqtttest.Dial(t, s, pk)
		c.Publish("t", "", 0, false)
		synctest.Wait()
		c.Send(&packets.Pingreq{})
		mqtttest.ExpectWithin[*packets.Pingresp](c, 2*time.Minute)
		c.ExpectDisconnectWithin(packets.ErrKeepAliveTimeout, 4*time.Second)
	})
}

// The first login is so slow that the client, or its load balancer, closes the connection.
func TestWillOfAConnectThatWasGivenUp(t *testing.T) {
	for name, retryAfter := range map[string]time.Duration{"retry overtakes": time.Second, "retry follows": 5 * time.Second, "no retry": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var slow atomic.Bool
				s, _ := linked(t, edgetest.Options{}, &mqtt.HookFuncs{OnConnect: func(*mqtt.Client) packets.Code {
					if slow.Swap(false) {
						<-time.After(3 * time.Second)
					}
					return packets.CodeSuccess
				}})
				sub := watchWills(t, s)
				slow.Store(true)
				first := mqtttest.NewClient(t, s.Conn(t), packets.V5)
				first.Send(connectWithWill(0))
				synctest.Wait()
				if first.Close(); retryAfter == 0 {
					expectDelayedWill(t, sub)
					return
				}
				<-time.After(retryAfter)
				second := mqtttest.Dial(t, s, connectWithWill(0))
				<-time.After(2 * willDelay)
				second.Ping()
				sub.Ping() // fails if there is a Will
			})
		})
	}
}

func TestClientGivesUpOnAStalledLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := new(wire)
		s, _ := linked(t, w.options(edge.UplinkOptions{}))
		c := dialWithWill(t, s, "c")
		sub := watchWills(t, s)
		w.stall.Store(int64(3 * time.Second))
		<-time.After(3 * time.Second)
		c.Close()
		expectDelayedWill(t, sub)
	})
}

// The broker paces the ends of streams and their Will Messages, but does not let one wait for another's hook.
func TestWillsOfALargeLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 100
		var wills atomic.Int64
		resume := make(chan struct{})
		defer close(resume)
		s, link := linked(t, edgetest.Options{}, onPublish(func(string) { wills.Add(1); <-resume }))
		for i := range clients {
			pk := connectWithWill(0)
			pk.ClientID, pk.Properties.SessionExpiryInterval = strconv.Itoa(i), 3600
			mqtttest.Dial(t, s, pk)
		}
		link.Up.Close()
		<-time.After(willDelay - time.Second)
		if connected := s.Stats().ClientsConnected; connected != 0 || wills.Load() != 0 {
			t.Errorf("before the delay has passed: %d clients and %d Wills, want none", connected, wills.Load())
		}
		if <-time.After(2 * time.Second); wills.Load() != clients {
			t.Errorf("%d Wills, want %d", wills.Load(), clients)
		}
	})
}
