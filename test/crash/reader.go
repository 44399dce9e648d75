package crash

import (
	"net"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// replacementTimeout limits the wait for a message that replaces a retained one during a read.
const replacementTimeout = 5 * time.Second

// readRetained reads all retained messages with a new session on conn, and closes conn.
func (w *world) readRetained(conn net.Conn) error {
	l := newLink(conn, int(w.links.Add(1)), packets.V311)
	defer l.close()
	note := func(e Event) {
		e.Client, e.Conn = "reader", l.number
		w.history.add(e)
	}
	note(Event{Kind: ConnectSent, Clean: true})
	if err := l.send(&packets.Connect{Version: packets.V311, ClientID: "reader", CleanStart: true}); err != nil {
		return err
	}
	var asked time.Time
	for {
		pk, err := l.receive()
		if err != nil {
			return err
		}
		switch pk := pk.(type) {
		case *packets.Connack:
			note(Event{Kind: ConnackReceived, Present: pk.SessionPresent, Code: pk.Code})
			note(Event{Kind: RetainedAsked})
			asked = time.Now()
			// The PINGRESP follows the retained messages.
			err = l.send(
				&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: allRetained}}},
				&packets.Pingreq{})
		case *packets.Publish:
			note(publishReceived(RetainedReceived, pk))
		case *packets.Pingresp:
			if time.Since(asked) < replacementTimeout && w.history.awaitsReplacement("reader") {
				<-time.After(tick)
				err = l.send(&packets.Pingreq{})
				break
			}
			if !asked.IsZero() {
				note(Event{Kind: RetainedEnd})
			}
			return l.send(&packets.Disconnect{})
		}
		if err != nil {
			return err
		}
	}
}
