package edge

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/packets"
)

// DownlinkOptions configure the leader's end of a link.
type DownlinkOptions struct {
	Timing Timing
	// Accept passes a new client to the broker, and is called on its own goroutine. The connection is a
	// socket.Stream. An error refuses the client, and its text is sent to the edge.
	Accept func(listener string, conn net.Conn) error
	// Stopping is closed when the broker accepts no more clients. New streams are then left unanswered, so that the
	// edge carries them to the next broker. It may be nil.
	Stopping <-chan struct{}
	// Hashers is how many password hashes the edge computes at a time for this link. With 0 the leader computes them.
	Hashers int
	// Settings returns the settings that the leader applies to clients, for UplinkOptions.OnSettings. It is called for
	// each new client and heartbeat, and must not block. It may be nil.
	Settings func() string
	// KeepMode returns which clients of a listener may be resumed on the next leader. nil means none.
	KeepMode func(listener string) resume.Mode
	// Lineage identifies the history of the store. A connection is resumed only if its last leader had the same.
	Lineage string
	// StaleRecords means that the last leader may have been unable to record the end of connections. None is resumed then.
	StaleRecords bool
}

// Downlink is the leader's end of a link.
type Downlink struct {
	options   DownlinkOptions
	w         *writer
	lineage   []byte // see hashLineage
	wg        sync.WaitGroup
	clients   atomic.Int64
	issuers   atomic.Pointer[[]*x509.Certificate] // of the last client certificate
	guard     stallGuard
	hashSlots *ratelimit.Queue // nil without Hashers
	err       error            // why the link has ended; set before done is closed
	lost      int              // the clients that it had then
	done      chan struct{}

	// Owned by the current reader.
	streams  []*Stream // by number
	batch    socket.ReadBatch
	idle     idleQueue
	settings string // as last sent
}

// NewDownlink starts serving a connection to an edge. The caller must call Close.
func NewDownlink(conn net.Conn, o DownlinkOptions) *Downlink {
	l := &Downlink{options: o, w: newWriter(conn, o.Timing), lineage: hashLineage(o.Lineage), done: make(chan struct{})}
	if o.Hashers > 0 {
		l.hashSlots = ratelimit.NewQueue(o.Hashers)
	}
	l.guard.Init(l.replaceReader)
	l.guard.began = time.Now()
	l.sendSettings()
	l.wg.Go(l.w.run)
	if o.KeepMode != nil {
		l.wg.Go(l.announceStop)
	}
	l.startReader(nil)
	return l
}

// sendSettings sends the settings if they have changed. The edge rejects them if they had to be truncated.
func (l *Downlink) sendSettings() {
	if l.options.Settings == nil {
		return
	}
	if now := l.options.Settings(); now != l.settings {
		l.settings = now
		l.w.send(&sender{}, kindSettings, []byte(now[:min(len(now), maxBody)]))
	}
}

// Clients returns the number of open streams.
func (l *Downlink) Clients() int { return int(l.clients.Load()) }

// Stalls returns how often the link's reader was replaced because a client's packet had blocked it.
func (l *Downlink) Stalls() uint64 { return l.guard.stalls.Load() }

// Wait returns when the link has ended, with the number of clients that it still had, and the reason.
func (l *Downlink) Wait() (clients int, err error) {
	<-l.done
	return l.lost, l.err
}

// closeTimeout is how long Close tries to deliver the last frames.
const closeTimeout = time.Second

// Close ends the link after writing what is buffered, and waits for its goroutines.
func (l *Downlink) Close() {
	l.w.close(closeTimeout)
	<-l.done
	l.wg.Wait()
}

// end interrupts the remaining streams. The last reader calls it.
func (l *Downlink) end(r *reader, err error) {
	l.w.close(0)
	l.guard.Stop()
	l.lost = l.Clients()
	interrupted := fmt.Errorf("%w: the link to the client's node has ended: %s", hangup.ErrInterrupted, err.Error())
	for _, s := range l.streams {
		if s != nil {
			s.push(r, nil, interrupted)
		}
	}
	l.streams, l.idle, l.err = nil, idleQueue{}, err
	close(l.done)
}

// opening is the body of kindOpen.
type opening struct {
	conninfo.Info
	Keep   bool            `json:"keep,omitempty"`   // the edge can keep the connection, and wants a ticket
	Resume *resume.Request `json:"resume,omitempty"` // nil for a new connection
}

func (l *Downlink) isStopping() bool { return wakeup.IsClosed(l.options.Stopping) }

// open starts a stream. The edge uses the lowest numbers, so the table has no large gaps.
func (l *Downlink) open(f *frame) error {
	if uint64(f.stream) == uint64(len(l.streams)) {
		l.streams = append(l.streams, nil)
	}
	if uint64(f.stream) >= uint64(len(l.streams)) || l.streams[f.stream] != nil {
		return fmt.Errorf("%w: stream %d cannot be opened", errProtocol, f.stream)
	}
	if l.isStopping() {
		return nil
	}
	l.sendSettings()
	s, body := newStream(l, f.stream), string(f.body)
	l.streams[f.stream] = s
	l.wg.Go(func() {
		if err := l.accept(s, body); err != nil {
			if reason, ok := errors.AsType[resume.Reason](err); ok {
				s.Refuse(reason)
			}
			_ = s.closeWith(closeRefused, err.Error()) // the broker may have closed it
		}
	})
	return nil
}

func (l *Downlink) accept(s *Stream, body string) error {
	var info opening
	if err := json.Unmarshal([]byte(body), &info); err != nil {
		return fmt.Errorf("%w: %w", errProtocol, err)
	}
	conn, err := s.describe(&info.Info)
	if err = cmp.Or(err, s.prepareKeeping(&info)); err != nil {
		return err
	}
	return l.options.Accept(info.Listener, conn)
}

// shareIssuers replaces the CA certificates in a chain with those of the previous client, if they are equal. A parsed
// certificate takes more memory than an idle client.
func (l *Downlink) shareIssuers(chain []*x509.Certificate) {
	if len(chain) < 2 {
		return
	}
	issuers := chain[1:]
	if last := l.issuers.Load(); last != nil && slices.EqualFunc(*last, issuers, (*x509.Certificate).Equal) {
		copy(issuers, *last)
	} else {
		l.issuers.Store(&issuers)
	}
}

// errNodeShutdown ends the streams of an edge that drains its clients.
var errNodeShutdown = fmt.Errorf("%w: the client's node is shutting down or was unavailable: %w", hangup.ErrInterrupted, packets.ErrServerShuttingDown)

// endError returns the error that a direct connection would have, from the body of kindEnd.
func endError(body []byte) error {
	if len(body) == 0 {
		return io.EOF
	}
	switch endReason(body[0]) {
	case endEOF:
		return io.EOF
	case endReset:
		return syserr.ECONNRESET
	case endShutdown:
		return errNodeShutdown
	default:
		return errors.New(cmp.Or(string(body[1:]), "the connection failed"))
	}
}
