package broker

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/packets"
)

// pingLater exchanges the next PINGREQ and PINGRESP.
func (l line) pingLater(c *conn) error {
	<-time.After(c.pingInterval())
	c.moved = true
	return errors.Join(l.ping(c), l.handlePingresp(c))
}

func TestOverdueAcknowledgment(t *testing.T) {
	t.Parallel()
	for _, skippedAgain := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := newLine(t, packets.V5)
			link, c := l.link.(*bridgetest.Link), l.connect()
			older, newer := l.publish("a", 1, true), l.publish("a", 1, true)
			if l.handleAck(c, packets.TypePuback, 2, packets.CodeSuccess, ""); len(newer) > 0 {
				t.Error("the newer message left the queue first, so a restart would resend only the older one")
			}
			timeOut := func() {
				if first, second := l.pingLater(c), l.pingLater(c); first != nil || !errors.Is(second, errOverdue) {
					t.Fatalf("the pings returned %v and %v", first, second)
				}
				l.handleDisconnect(c, errOverdue)
				l.reportResults()
			}
			timeOut()
			c = l.connect()
			l.up()
			link.AwaitDown(t, "did not acknowledge")
			if pk := l.sent(c)[0].(*packets.Publish); pk.Retain || !pk.Dup {
				t.Errorf("resent %+v, want DUP without RETAIN", pk)
			}
			if skippedAgain {
				timeOut()
			} else {
				l.handleAck(c, packets.TypePuback, 1, packets.CodeSuccess, "")
				link.AwaitUp(t)
			}
			if first, second := <-older, <-newer; bridge.IsSuspect(first) != skippedAgain || second != nil {
				t.Errorf("the results are %v and %v", first, second)
			}
		})
	}
}

func TestSlowAcknowledgmentsAreNotOverdue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, packets.V5)
		c := l.connect()
		for range 5 {
			l.publish("a", 1, false)
		}
		for id := range uint16(5) {
			if err := l.pingLater(c); err != nil {
				t.Fatal(err)
			}
			l.handleAck(c, packets.TypePuback, id+1, packets.CodeSuccess, "")
		}
	})
}

func TestDiscardedMessageReleasesItsPacketID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLine(t, packets.V5)
		l.o.OfflineQueue = QueueNone
		c := l.connect()
		var result error
		l.Send(&bridge.Message{Topic: "a", QoS: 2, At: time.Now()}, func(err error) { result = err })
		l.handleDisconnect(c, errSilent)
		<-time.After(time.Second)
		sent := l.sent(l.connect())
		if l.reportResults(); len(sent) != 1 || sent[0].Type() != packets.TypePubrel || !errors.Is(result, bridge.ErrExpired) {
			t.Errorf("sent %v with the result %v, want only a PUBREL", sent, result)
		}
	})
}

func TestRetainedMessageOfRuleSurvivesOutage(t *testing.T) {
	t.Parallel()
	l := newLine(t, packets.V5)
	l.o.OfflineQueue = QueueNone
	c := l.connect()
	for _, retain := range []bool{false, true} {
		l.Send(&bridge.Message{Topic: "a", QoS: 1, Retain: retain, At: time.Now().Add(-time.Hour)}, func(error) {})
		if sent := len(l.sent(c)) > 0; sent != retain {
			t.Errorf("retain %t: sent %t", retain, sent)
		}
	}
}
