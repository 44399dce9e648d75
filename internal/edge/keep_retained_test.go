package edge_test

import (
	"context"
	"maps"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

func TestPublisherIsKeptOnlyIfItsRetainedStateIsStored(t *testing.T) {
	nothing, settle := func(*cluster) {}, func(*cluster) { <-time.After(100 * time.Millisecond) }
	hang := func(c *cluster) { c.leader.hang() }
	for _, tt := range []struct {
		name          string
		before, after func(*cluster)
		retain, kept  bool
	}{
		{"it was stored", nothing, settle, true, true},
		{"the leader shuts down", nothing, func(c *cluster) { c.leader.Shutdown(context.Background()) }, true, true},
		{"the leader crashes first", nothing, nothing, true, false},
		{"the leader hangs", hang, settle, true, false},
		{"its disk hangs", func(c *cluster) { c.leader.stalled.Store(true) }, settle, true, false},
		{"it is not retained", hang, settle, false, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, resume.Durable)
				c.elect()
				door := c.dialAt(0, device("door", 60))
				door.Publish("door", "closed", 0, true)
				c.failOver() // the counts start again
				tt.before(c)
				door.Publish("door", "open", 0, tt.retain)
				synctest.Wait()
				tt.after(c)
				synctest.Wait()
				c.leader.crash()
				c.elect()
				if tt.kept {
					door.Ping()
					return
				}
				door.ExpectClosed()
				c.expectClosed(map[resume.Reason]uint64{resume.Unstored: 1})
			})
		})
	}
}

// slowResume is a hook that delays a resumed connection after it is attached, and before it is sent anything.
type slowResume time.Duration

func (d slowResume) OnDeliveryCheck(c *mqtt.Client, _ string) func(string) bool {
	if c.Resumed() {
		<-time.After(time.Duration(d))
	}
	return nil
}

func TestValuesDuringAResumeEndWithTheCurrentOne(t *testing.T) {
	for firstQoS := range 2 {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, resume.Durable, slowResume(time.Second))
			c.elect()
			client := c.dialAt(0, device("c", 60))
			client.Subscribe("state", 1)
			c.failOver()
			c.leader.Publish("state", []byte("old"), true, byte(firstQoS))
			c.leader.Publish("state", []byte("new"), true, byte(1-firstQoS))
			expect(t, client, "old", "new")
			client.Ping() // fails if there is a message
		})
	}
}

// A slow subscriber's connection is kept through failovers in the middle of its download, while values of every QoS are written.
// Apart from repeats, a topic's values arrive in order, and the subscriber ends with the retained ones. Until the first
// failover, nothing passes the download.
//
// As after a reconnect, a QoS 1 message may be repeated after a later QoS 2 message, which must not be [MQTT-4.3.3-6].
// Only that repeat may be a topic's last message.
func TestKeptConnectionHistoriesOfDownloads(t *testing.T) {
	for _, seed := range need.Seeds(t, 10, 40, 1000) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runDownloadHistory(t, rand.New(rand.NewPCG(seed, 4))) })
		})
	}
}

func runDownloadHistory(t *testing.T, r *rand.Rand) {
	c := newCluster(t, resume.Durable)
	c.elect()
	number, count, retained := 0, 1+r.IntN(60), map[string]int{}
	write := func(index int) {
		number++
		topic := "t/" + strconv.Itoa(index)
		retained[topic] = number
		if err := c.leader.Publish(topic, []byte(strconv.Itoa(number)), true, byte(r.IntN(3))); err != nil {
			t.Fatal(err)
		}
	}
	for i := range count {
		write(i)
	}
	connect := device("c", 60)
	connect.Properties.ReceiveMaximum = uint16(1 + r.IntN(4))
	client := c.dialAt(0, connect)
	client.Subscribe("t/#", 2)

	current, newest, seen := map[string]int{}, map[string]int{}, map[int]bool{}
	hasQoS2 := map[int]bool{}
	hasLive, hasFailedOver := false, false
	receive := func(limit int) {
		for ; limit > 0 && !maps.Equal(current, retained); limit-- {
			pk := nextMessage(client)
			n, _ := strconv.Atoi(string(pk.Payload))
			if n < newest[pk.Topic] && !seen[n] {
				t.Fatalf("%s got %d after %d", pk.Topic, n, newest[pk.Topic])
			}
			if pk.Retain && hasLive && !hasFailedOver {
				t.Fatalf("retained message %d came after a live one", n)
			}
			if isRepeatAfterQoS2 := pk.QoS == 1 && seen[n] && hasQoS2[current[pk.Topic]]; !isRepeatAfterQoS2 {
				current[pk.Topic] = n
			}
			newest[pk.Topic], seen[n], hasQoS2[n] = max(n, newest[pk.Topic]), true, pk.QoS == 2
			hasLive = hasLive || !pk.Retain
		}
	}
	for range 3 + r.IntN(6) {
		for range r.IntN(8) {
			write(r.IntN(count))
		}
		receive(r.IntN(10))
		if r.IntN(2) == 0 {
			faketime.Wait(100 * time.Millisecond) // until the QoS 0 values are stored
			c.failOver()
			hasFailedOver = true
		}
	}
	receive(math.MaxInt)
}

// nextMessage acknowledges and returns the next PUBLISH. It completes the QoS 2 flows of earlier ones on the way.
func nextMessage(c *mqtttest.Client) *packets.Publish {
	for {
		switch pk := c.Receive().(type) {
		case *packets.Pubrel:
			c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
		case *packets.Publish:
			switch pk.QoS {
			case 1:
				c.Send(&packets.Puback{PacketID: pk.PacketID})
			case 2:
				c.Send(&packets.Pubrec{PacketID: pk.PacketID})
			}
			return pk
		}
	}
}
