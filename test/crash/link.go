package crash

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// link is one Network Connection of a client. A goroutine reads ahead, but a packet only counts as received
// when the owner takes it from in.
type link struct {
	number  int
	conn    net.Conn
	version packets.Version
	in      chan packets.Packet // closed when the connection ends; its capacity bounds the read-ahead
	over    chan struct{}       // also closed when the connection ends
	gone    chan struct{}       // closed by close
	once    sync.Once
	wg      sync.WaitGroup
}

// readAhead is how many packets are read before their owner takes them.
const readAhead = 64

func newLink(conn net.Conn, number int, v packets.Version) *link {
	l := &link{number: number, conn: conn, version: v, in: make(chan packets.Packet, readAhead), over: make(chan struct{}), gone: make(chan struct{})}
	l.wg.Go(l.read)
	return l
}

// read is started by newLink and ends with the connection.
func (l *link) read() {
	defer close(l.over)
	defer close(l.in)
	r := packets.NewReader(l.conn, 0)
	r.SetVersion(l.version)
	for {
		pk, err := r.ReadPacket()
		if err != nil {
			return
		}
		select {
		case l.in <- pk:
		case <-l.gone:
			return
		}
	}
}

// send writes packets with a single write. An error means that the connection is lost, which also closes in.
func (l *link) send(pks ...packets.Packet) error {
	var b []byte
	for _, pk := range pks {
		var err error
		if b, err = pk.Append(b, l.version); err != nil {
			return err
		}
	}
	if err := l.conn.SetWriteDeadline(time.Now().Add(responseTimeout)); err != nil {
		return err
	}
	_, err := l.conn.Write(b)
	return err
}

// responseTimeout bounds each wait for a running broker. A cluster node may hold a client for 15 s until
// there is a leader.
const responseTimeout = 20 * time.Second

// receive returns the next packet, or an error if the connection ends or times out.
func (l *link) receive() (packets.Packet, error) { return l.receiveUntil(nil) }

// receiveUntil is like receive, but returns errOther when other is closed.
func (l *link) receiveUntil(other <-chan struct{}) (packets.Packet, error) {
	timer := time.NewTimer(responseTimeout)
	defer timer.Stop()
	select {
	case pk, ok := <-l.in:
		if !ok {
			return nil, errEnded
		}
		return pk, nil
	case <-other:
		return nil, errOther
	case <-timer.C:
		return nil, errSilent
	}
}

var (
	errEnded  = errors.New("the connection has ended")
	errSilent = errors.New("the broker does not answer")
	errOther  = errors.New("something else came first")
)

// close closes the connection and discards the packets that were read ahead.
func (l *link) close() {
	l.once.Do(func() { close(l.gone) })
	_ = l.conn.Close() // the broker may have closed it already
	l.wg.Wait()
}
