package edge_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/mqtt"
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
	for firstQoS, want := range [][]string{{"old", "new"}, {"new", "old", "new"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, resume.Durable, slowResume(time.Second))
			c.elect()
			client := c.dialAt(0, device("c", 60))
			client.Subscribe("state", 1)
			c.failOver()
			c.leader.Publish("state", []byte("old"), true, byte(firstQoS))
			c.leader.Publish("state", []byte("new"), true, byte(1-firstQoS))
			expect(t, client, want...)
			client.Ping() // fails if there is a message
		})
	}
}
