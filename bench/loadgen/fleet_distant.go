package loadgen

import (
	"bytes"
	"time"
)

// distantLink sends the acknowledgments of a backend's connection after Config.AckDelay, in order.
type distantLink struct {
	f    *fleet
	conn *conn
	acks chan delayedAcks
}

type delayedAcks struct {
	packets []byte
	due     int64
}

// maxDelayedWrites is the capacity of a distantLink. Beyond it, the backend stops reading.
const maxDelayedWrites = 4096

func (f *fleet) newDistantLink(c *conn) *distantLink {
	l := &distantLink{f: f, conn: c, acks: make(chan delayedAcks, maxDelayedWrites)}
	f.readers.Go(l.run)
	return l
}

func (l *distantLink) write(acks []byte) {
	select {
	case l.acks <- delayedAcks{bytes.Clone(acks), l.f.now() + int64(l.f.cfg.AckDelay)}:
	case <-l.f.finished:
	}
}

// run ends with the fleet.
func (l *distantLink) run() {
	for {
		select {
		case <-l.f.finished:
			return
		case a := <-l.acks:
			if wait := time.Duration(a.due - l.f.now()); wait > 0 {
				l.f.pause(wait)
			}
			_ = l.conn.write(a.packets) // the reader reports the end of the connection
		}
	}
}
