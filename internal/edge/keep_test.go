package edge_test

import (
	"context"
	"io"
	"maps"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/edgetest"
	"github.com/linnetmq/linnet/test/need"
)

// device is the CONNECT of a client with a Will, whose session expires after the given number of seconds.
func device(id string, expiry uint32) *packets.Connect {
	pk := mqtttest.Connect(id)
	pk.CleanStart, pk.KeepAlive, pk.Properties.SessionExpiryInterval = false, 0, expiry
	pk.WillFlag, pk.Will = true, packets.Will{Topic: "will", Payload: []byte(id)}
	return pk
}

// dialAt connects a client to one node.
func (c *cluster) dialAt(node int, pk *packets.Connect) *mqtttest.Client {
	c.turn.Store(int64(node) + 1)
	return mqtttest.Dial(c.t, c.leader.Server, pk)
}

// wills subscribes to the Will Messages at the second node.
func (c *cluster) wills() *mqtttest.Client {
	pk := device("watcher", 3600)
	pk.WillFlag, pk.Will = false, packets.Will{}
	sub := c.dialAt(1, pk)
	sub.Subscribe("will", 0)
	return sub
}

// failOver replaces the leader, and waits until the given nodes, or all, have resumed their clients.
func (c *cluster) failOver(nodes ...*node) {
	<-time.After(100 * time.Millisecond) // for commits that nobody waits for
	c.leader.crash()
	c.elect(nodes...)
	<-time.After(100 * time.Millisecond)
}

func (c *cluster) expectClosed(want map[resume.Reason]uint64) {
	c.t.Helper()
	synctest.Wait()
	if _, closed := c.results(); !maps.Equal(closed, want) {
		c.t.Errorf("the nodes have closed %v, want %v", closed, want)
	}
}

// The first node learns of the next leader late. Something else has happened by then.
func TestConnectionIsNotResumed(t *testing.T) {
	var revoked atomic.Bool
	login := &mqtt.HookFuncs{OnLogin: func(c *mqtt.Client, _ string, _ []byte) bool { return c.ID() != "c" || !revoked.Load() }}
	for name, tt := range map[string]struct {
		before, after func(*cluster, *mqtttest.Client)
		want          resume.Reason
	}{
		"the client has connected elsewhere": {after: func(c *cluster, _ *mqtttest.Client) { c.dialAt(1, device("c", 60)) }, want: resume.SessionChanged},
		"it has come and gone, and the leader has changed again": {after: func(c *cluster, _ *mqtttest.Client) {
			c.dialAt(1, device("c", 60)).Disconnect(packets.CodeSuccess)
			c.failOver(c.nodes[1])
		}, want: resume.SessionChanged},
		"it has connected elsewhere, and the leader has changed again": {after: func(c *cluster, _ *mqtttest.Client) {
			c.dialAt(1, device("c", 60))
			c.failOver(c.nodes[1])
		}, want: resume.SessionChanged},
		"its Will was published": {before: func(c *cluster, _ *mqtttest.Client) { c.options.WillRestartDelay = time.Second }, after: func(c *cluster, wills *mqtttest.Client) {
			expect(c.t, wills, "c")
			c.leader.crash()
			c.elect(c.nodes[1])
		}, want: resume.SessionChanged},
		"an operator has disconnected it, and the leader has changed again": {after: func(c *cluster, _ *mqtttest.Client) {
			if err := c.leader.Disconnect("c", 0, ""); err != nil {
				c.t.Error(err)
			}
			c.leader.crash()
			c.elect(c.nodes[1])
		}, want: resume.SessionChanged},
		"its queue has overflowed": {before: func(c *cluster, client *mqtttest.Client) {
			client.Subscribe("t", 1)
			c.options.Capabilities.MaximumDurableQueueMessages = 1
		}, after: func(c *cluster, _ *mqtttest.Client) {
			c.leader.Publish("t", []byte("queued"), false, 1)
			c.leader.Publish("t", []byte("dropped"), false, 1)
		}, want: resume.SessionChanged},
		"its user is revoked":        {after: func(*cluster, *mqtttest.Client) { revoked.Store(true) }, want: resume.Refused},
		"the cluster was restored":   {before: func(c *cluster, _ *mqtttest.Client) { c.lineage = "restored" }, want: resume.OtherCluster},
		"it logs in as another user": {before: func(c *cluster, _ *mqtttest.Client) { c.hooks = append(c.hooks, renamesUser{}) }, want: resume.SessionChanged},
		"the setting is none":        {before: func(c *cluster, _ *mqtttest.Client) { c.mode = resume.None }, want: resume.NotEligible},
		"the durability is none":     {before: func(c *cluster, _ *mqtttest.Client) { c.options.Durability = mqtt.DurabilityNone }, want: resume.NotEligible},
		"it subscribes to $SYS":      {before: func(_ *cluster, client *mqtttest.Client) { client.Subscribe("$SYS/#", 0) }, want: resume.NotEligible},
		"no leader comes":            {after: func(*cluster, *mqtttest.Client) { <-time.After(holdTime + time.Second) }, want: resume.NoLeader},
		"the node is isolated": {after: func(c *cluster, _ *mqtttest.Client) {
			c.nodes[0].isolated.Store(true)
			<-time.After(5 * time.Second)
		}, want: resume.NoLeader},
		"the node drains": {after: func(c *cluster, _ *mqtttest.Client) { c.nodes[0].Evict(1, func(string) bool { return true }) }, want: resume.Evicted},
		"half of a large packet has been sent": {before: func(_ *cluster, client *mqtttest.Client) {
			b, _ := (&packets.Publish{Topic: "t", Payload: make([]byte, 200<<10)}).Append(nil, packets.V5)
			client.Write(b[:100<<10])
		}, want: resume.Unrecorded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				revoked.Store(false)
				c := newCluster(t, resume.Durable, login)
				c.elect()
				client, wills := c.dialAt(0, device("c", 60)), c.wills()
				if tt.before != nil {
					tt.before(c, client)
				}
				if c.failOver(c.nodes[1]); tt.after != nil {
					tt.after(c, wills)
				}
				c.link(c.nodes[0])
				client.ExpectClosed()
				synctest.Wait() // the node counts a connection after closing it
				if closed := c.nodes[0].Stats().Closed; !maps.Equal(closed, map[resume.Reason]uint64{tt.want: 1}) {
					t.Errorf("closed %v, want %v", closed, tt.want)
				}
			})
		})
	}
}

type renamesUser struct{}

func (renamesUser) OnConnect(_ *mqtt.Client, pk *packets.Connect) error {
	pk.Username = "other"
	return nil
}

// deniesSecret is an ACL that denies one topic.
type deniesSecret struct{}

func (deniesSecret) OnDeliveryCheck(*mqtt.Client, string) func(string) bool {
	return func(topic string) bool { return topic != "t/secret" }
}

func TestResumedConnectionGetsTheCurrentACL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, resume.Durable)
		c.elect()
		client := c.dialAt(0, device("c", 60))
		client.Subscribe("t/#", 1)
		c.hooks = []any{deniesSecret{}}
		c.failOver(c.nodes[1])
		c.leader.Publish("t/secret", []byte("queued in memory"), false, 0)
		c.leader.Publish("t/secret", []byte("stored"), false, 1)
		c.link(c.nodes[0])
		client.Ping()
		c.leader.Publish("t/secret", []byte("later"), false, 1)
		c.leader.Publish("t/open", []byte("open"), false, 1)
		expect(t, client, "open")
	})
}

func TestExclusiveSubscriptionAndKeepAliveContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, pk := newCluster(t, resume.All), device("c", 0)
		c.elect()
		pk.KeepAlive = 4
		client := c.dialAt(0, pk)
		client.Subscribe("$exclusive/t", 1)
		c.failOver(c.nodes[1])
		if code := c.dialAt(1, device("other", 60)).Subscribe("$exclusive/t", 1); !code.Failed() {
			t.Error("another client got the subscription during the pause")
		}
		c.leader.Publish("t", []byte("m"), false, 1)
		<-time.After(10 * time.Second) // the pause does not count
		c.link(c.nodes[0])
		expect(t, client, "m")
		client.ExpectDisconnectWithin(packets.ErrKeepAliveTimeout, 8*time.Second)
	})
}

func TestReplayContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages = 50
		c, pk := newCluster(t, resume.Durable), device("c", 60)
		c.options.MessageHistories = []mqtt.MessageHistory{{Name: "h", Filters: []string{"t"}}}
		c.options.Capabilities.MaximumDurableQueueMessages, pk.Properties.ReceiveMaximum = 8, 1
		c.elect()
		for i := range messages {
			c.leader.Publish("t", []byte(strconv.Itoa(i)), false, 2)
		}
		client := c.dialAt(0, pk)
		client.Subscribe("$history/1h/t", 2)
		for i := range messages {
			if expect(t, client, strconv.Itoa(i)); i%20 == 5 {
				c.failOver()
			}
		}
	})
}

func TestCleanSessionStaysInMemoryWhileTheStoreIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, resume.All)
		c.elect()
		if c.space.Store(full); c.leader.Publish("retained", []byte("m"), true, 1) == nil {
			t.Fatal("the store is not full")
		}
		client := c.dialAt(0, device("c", 0))
		client.Subscribe("t", 1)
		client.Publish("t", "m", 1, false)
		expect(t, client, "m")
		c.failOver()
		client.ExpectClosed()
	})
}

// The message needs no write, so nothing else makes the leader store that the session has ended.
func TestEndedCleanSessionIsNotResumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, pk := newCluster(t, resume.All), device("c", 0)
		pk.WillFlag, pk.Will = false, packets.Will{}
		c.elect()
		client := c.dialAt(0, pk)
		client.Subscribe("t", 1)
		c.nodes[0].link.Close()
		synctest.Wait()
		c.leader.Publish("t", []byte("missed"), false, 1)
		c.leader.crash()
		c.elect()
		client.ExpectClosed()
	})
}

// Its session is stored, but cannot hold a QoS 2 message after the connection has ended.
func TestCleanWorkerReturnsItsMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, resume.All)
		c.group = true
		c.elect()
		c.dialAt(0, device("publisher", 60)).Publish("f/data/a", "m", 2, false)
		for _, id := range []string{"first", "second"} {
			worker := c.dialAt(0, device(id, 0))
			synctest.Wait() // otherwise the returned message could precede the SUBACK
			worker.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "$share/workers/f/data/#", QoS: 2}}})
			granted := mqtttest.Expect[*packets.Suback](worker).Codes[0]
			if pk := mqtttest.Expect[*packets.Publish](worker); granted != 1 || pk.QoS != 1 {
				t.Errorf("%s was granted QoS %d, and got QoS %d", id, granted, pk.QoS)
			}
			worker.Close()
		}
	})
}

func TestConnectionGetsNoTicket(t *testing.T) {
	sparkplug := device("c", 60)
	sparkplug.Will.Topic = "spBv1.0/plant/NDEATH/c"
	for name, tt := range map[string]struct {
		mode resume.Mode
		pk   *packets.Connect
	}{"none": {resume.None, device("c", 60)}, "clean session": {resume.Durable, device("c", 0)}, "Sparkplug": {resume.All, sparkplug}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, tt.mode)
				old := c.elect()
				client := c.dialAt(0, tt.pk)
				go old.Shutdown(context.Background())
				client.ExpectDisconnect(packets.ErrServerShuttingDown)
				c.expectClosed(nil)
			})
		})
	}
}

// A leader that ignores the request grants credit as for a new connection.
func TestLeaderOfAnEarlierRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, resume.Durable)
		c.elect()
		client := c.dialAt(0, device("c", 60))
		c.leader.crash()
		near, far := edgetest.Pipe(t)
		link := edge.NewUplink(near, edge.UplinkOptions{Keeper: c.nodes[0].Keeper})
		c.nodes[0].use(link)
		synctest.Wait()
		far.Write([]byte{0, 0, 0, 0, 3, 0, 0, 4, 0, 0, 0x80, 0})
		client.ExpectClosed()
		c.expectClosed(map[resume.Reason]uint64{resume.OldLeader: 1})
		link.Close()
		if sent, _ := io.ReadAll(far); edge.HasData(sent) {
			t.Error("the leader got data, which it would take for a new connection")
		}
	})
}

func TestResumedConnectionKeepsItsTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		guard, err := limits.New(limits.Options{Flapping: limits.Flapping{Count: 1, Window: time.Hour, Ban: time.Hour}})
		if err != nil {
			t.Fatal(err)
		}
		c := newCluster(t, resume.Durable, guard)
		c.elect()
		pk := device("", 1)
		pk.CleanStart, pk.KeepAlive = true, 600
		client := c.dialAt(0, pk)
		client.Subscribe("t", 1)
		c.options.ServerKeepAlive, c.options.Capabilities.ReceiveMaximum = 1, 7
		for range 3 {
			c.failOver(c.nodes[1])
			<-time.After(10 * time.Second) // longer than the session's expiry
			c.link(c.nodes[0])
			<-time.After(10 * time.Second) // and than the new Keep Alive
			client.Publish("t", "m", 1, false)
			expect(t, client, "m")
		}
		if got, ok := c.leader.Client(client.Connack.Properties.AssignedClientID); !ok || !got.Resumed() {
			t.Error("the client has lost its assigned ID, or does not count as resumed")
		}
	})
}

// No Will is published early because of the pause, and none is lost.
func TestWillsOfHeldConnections(t *testing.T) {
	for name, tt := range map[string]struct {
		act       func(c *cluster, client *mqtttest.Client)
		published bool
	}{
		"the client gives up": {func(c *cluster, client *mqtttest.Client) { client.Close(); c.link(c.nodes[0]) }, true},
		"the client disconnects": {func(c *cluster, client *mqtttest.Client) {
			client.Send(&packets.Disconnect{})
			client.Close()
			c.link(c.nodes[0])
		}, false},
		"its node is gone": {func(*cluster, *mqtttest.Client) {}, true},
		"the leader changes while its Will waits": {func(c *cluster, client *mqtttest.Client) {
			client.Close()
			c.link(c.nodes[0])
			c.failOver()
		}, true},
		"it reconnects elsewhere": {func(c *cluster, _ *mqtttest.Client) { c.dialAt(1, device("c", 0)) }, false},
	} {
		for _, expiry := range []uint32{0, 3600} {
			t.Run(name+"/"+strconv.Itoa(int(expiry)), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, resume.All)
					c.elect()
					client, wills := c.dialAt(0, device("c", expiry)), c.wills()
					c.failOver(c.nodes[1])
					tt.act(c, client)
					<-time.After(willDelay - time.Second)
					if wills.Ping(); tt.published {
						mqtttest.ExpectWithin[*packets.Publish](wills, 2*time.Second)
					}
					<-time.After(2 * willDelay)
					c.failOver(c.nodes[1])
					<-time.After(2 * willDelay)
					wills.Ping() // fails if there is another Will
					if _, found := c.leader.Session("c"); expiry == 0 && tt.published && found {
						t.Error("the clean session is still stored")
					}
				})
			})
		}
	}
}

// The worker publishes a result before it acknowledges its job.
func TestDeliveryFromBeforeTheChange(t *testing.T) {
	for _, acknowledges := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, resume.Durable)
			c.elect()
			worker, other := c.dialAt(0, device("worker", 60)), c.dialAt(1, device("other", 60))
			worker.Subscribe("jobs", 1)
			other.Publish("jobs", "first", 1, false)
			job := mqtttest.Expect[*packets.Publish](worker)
			c.failOver()
			other.Publish("jobs", "second", 1, false)
			if worker.Publish("results", "done", 1, false); !acknowledges {
				worker.ExpectDisconnectWithin(packets.ErrServerShuttingDown, 11*time.Second)
				return
			}
			worker.Send(&packets.Puback{PacketID: job.PacketID})
			expect(t, worker, "first", "second")
		})
	}
}

func TestReconnectAfterAResumeGetsDUP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, resume.Durable)
		c.elect()
		client := c.dialAt(0, device("c", 60))
		client.Subscribe("t", 1)
		c.leader.Publish("t", []byte("m"), false, 1)
		mqtttest.Expect[*packets.Publish](client)
		c.failOver()
		if pk := mqtttest.Expect[*packets.Publish](c.dialAt(1, device("c", 60))); !pk.Dup {
			t.Error("the message is sent again without DUP")
		}
	})
}

func TestLateResumeMissesNothing(t *testing.T) {
	for _, tt := range []struct {
		filter               string
		subscribed, messages byte // QoS
	}{{"t", 1, 1}, {"$share/g/t", 0, 0}, {"$share/g/t", 0, 1}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, resume.All)
			c.options.Capabilities.MaximumQueueMessages = 1
			c.elect()
			client := c.dialAt(0, device("c", 0))
			client.Subscribe(tt.filter, tt.subscribed)
			c.failOver(c.nodes[1])
			c.leader.Publish("t", []byte("first"), false, tt.messages)
			c.leader.Publish("t", []byte("second"), false, tt.messages)
			c.link(c.nodes[0])
			expect(t, client, "first", "second")
		})
	}
}

func TestShutdownLosesNoQoS0Message(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, resume.Durable)
		c.latency = 3 * time.Millisecond
		old := c.elect()
		pub, sub := c.dialAt(0, device("pub", 60)), c.dialAt(1, device("sub", 60))
		sub.Subscribe("t", 0)
		var want []string
		for i := range 300 {
			if i == 20 {
				go old.Shutdown(context.Background())
			}
			want = append(want, strconv.Itoa(i))
			pub.Publish("t", want[i], 0, false)
			<-time.After(time.Millisecond)
		}
		c.failOver()
		expect(t, sub, want...)
	})
}

func TestOnlyMissedRetainedMessagesAreSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, resume.Durable)
		old := c.elect()
		old.Publish("state/old", []byte("old"), true, 1)
		client := c.dialAt(0, device("c", 60))
		client.Subscribe("state/#", 0)
		expect(t, client, "old")
		<-time.After(time.Second)
		old.silent.Store(true)
		old.Publish("state/missed", []byte("missed"), true, 1)
		c.failOver(c.nodes[1])
		c.leader.Publish("state/later", []byte("later"), true, 1)
		c.link(c.nodes[0])
		expect(t, client, "later", "missed")
		<-time.After(2 * time.Second)
		c.failOver()
		client.Ping() // fails if there is a message
	})
}

// Logins are so slow that the resumes take longer than a node and the leader wait without progress.
func TestLimitsExtendWhileResumesProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clients, slot := need.Size(1500, 200_000), make(chan struct{}, 1)
		each := 4 * willDelay / time.Duration(clients)
		c := newCluster(t, resume.Durable, &mqtt.HookFuncs{OnLogin: func(client *mqtt.Client, _ string, _ []byte) bool {
			if client.Resumed() {
				defer client.PauseConnectTimeout()()
				slot <- struct{}{}
				<-time.After(each)
				<-slot
			}
			return true
		}})
		c.elect()
		var last *mqtttest.Client
		wills := c.wills()
		for i := range clients {
			last = c.dialAt(0, device(strconv.Itoa(i), 5))
		}
		c.failOver()
		last.Send(&packets.Pingreq{})
		mqtttest.ExpectWithin[*packets.Pingresp](last, 600*each+2*time.Second) // it waits only for those in progress
		<-time.After(6 * willDelay)
		if kept, closed := c.results(); kept != uint64(clients+1) {
			t.Errorf("kept %d of %d connections, and closed %v", kept, clients+1, closed)
		}
		wills.Ping() // fails if there is a Will
	})
}

// The QoS 1 value is queued behind what the failover has left, and the QoS 0 value follows it.
func TestSubscriptionAfterAResumeEndsWithTheCurrentValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, resume.Durable)
		c.elect()
		client := c.dialAt(0, device("c", 60))
		client.Subscribe("jobs", 1)
		c.leader.Publish("jobs", []byte("job"), false, 1)
		job := mqtttest.Expect[*packets.Publish](client)
		c.failOver()
		client.Subscribe("state", 1)
		c.leader.Publish("state", []byte("old"), true, 1)
		c.leader.Publish("state", []byte("new"), true, 0)
		client.Send(&packets.Puback{PacketID: job.PacketID})
		expect(t, client, "job", "old", "new")
	})
}

// If the PUBACK of an older value is lost with the leader, the next one repeats that value. The current one must follow it,
// whenever the PUBACK and the crash occur.
func TestRepeatedValueIsFollowedByTheCurrentOne(t *testing.T) {
	const step = 25 * time.Millisecond
	for n := range time.Duration(60) {
		ackAfter, crashAfter := 850*time.Millisecond+n/5*step, (1+n%5)*step
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, resume.Durable)
			c.elect()
			client := c.dialAt(0, device("c", 60))
			client.Subscribe("state", 1)
			c.leader.Publish("state", []byte("old"), true, 1)
			c.leader.Publish("state", []byte("new"), true, 0)
			old := mqtttest.Expect[*packets.Publish](client)
			expect(t, client, "new")
			<-time.After(ackAfter)
			c.leader.stalled.Store(true)
			client.Send(&packets.Puback{PacketID: old.PacketID})
			<-time.After(crashAfter)
			c.leader.crash()
			c.elect()
			expect(t, client, "old", "new")
		})
	}
}

// A leader with a large fleet holds its lease while it stops, and so does the next one while it loads the store.
func TestNodesWaitForALeaderThatIsStillWorking(t *testing.T) {
	const s = time.Second
	for name, tt := range map[string]struct {
		phases []time.Duration // alternately with and without a lease
		kept   bool
	}{
		"a slow stop and a slow load":         {[]time.Duration{45 * s, 2 * s, 20 * s}, true},
		"the next leader dies while it loads": {[]time.Duration{0, 10 * s, 40 * s, 10 * s, 40 * s}, true},
		"no lease":                            {[]time.Duration{45 * s, holdTime + 2*s}, false},
		"the load hangs":                      {[]time.Duration{100 * s, 2 * s, 20 * s}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, resume.Durable)
				c.elect()
				client := c.dialAt(0, device("c", 600))
				c.leader.crash()
				for i, phase := range tt.phases {
					c.leased.Store(i%2 == 0)
					<-time.After(phase)
				}
				c.elect()
				if tt.kept {
					client.Ping()
					return
				}
				client.ExpectClosed()
				c.expectClosed(map[resume.Reason]uint64{resume.NoLeader: 1})
			})
		})
	}
}

// The fleet is large enough to be loaded in parts. A hook that waits for one client must not delay the others.
func TestLargeFleetIsHandedOverAndLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hookTime = 100 * time.Millisecond
		var closed atomic.Int64
		c := newCluster(t, resume.All, &mqtt.HookFuncs{OnClose: func(*mqtt.Client, error) {
			<-time.After(hookTime)
			closed.Add(1)
		}})
		old, fleet := c.elect(), make([]*mqtttest.Client, 1100)
		for i := range fleet {
			id := strconv.Itoa(i)
			fleet[i] = c.dialAt(i%2, device(id, uint32(i%3*60)))
			fleet[i].Subscribe("to/"+id, 1)
		}
		wills, began := c.wills(), time.Now()
		if err := old.Shutdown(t.Context()); err != nil || time.Since(began) > 3*hookTime || closed.Load() != int64(len(fleet)+1) {
			t.Fatalf("the shutdown took %s, reported %d connections, and returned %v", time.Since(began), closed.Load(), err)
		}
		c.hooks = nil
		c.failOver()
		for i, client := range fleet {
			id := strconv.Itoa(i)
			wills.Publish("to/"+id, id, 0, false)
			expect(t, client, id)
		}
		<-time.After(2 * willDelay)
		wills.Ping() // fails if there is a Will
		c.expectClosed(nil)
	})
}
