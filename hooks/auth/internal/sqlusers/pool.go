package sqlusers

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/internal/wakeup"
)

var (
	// ErrFull is wrapped by the error from a server that allows no further connection.
	ErrFull = errors.New("the database has reached its connection limit")
	// ErrValue is wrapped by the error of a query whose argument is invalid for its column,
	// such as a name in a UUID column.
	ErrValue = errors.New("a value is not valid for its column")
)

// fullPause is how long a Pool opens no new connection after ErrFull.
const fullPause = 10 * time.Second

// Pool is a Database backed by a connection pool. It opens a connection only while all are busy, one at a
// time, and a query uses whichever is ready first.
type Pool struct {
	connect func(ctx context.Context) (Database, error)
	idle    chan Database // buffered for all connections
	mayOpen chan struct{} // holds a token while another connection may be opened

	mu   sync.Mutex
	open int // including the one being opened
}

// NewPool returns a Pool of at most size connections. A connection counts as broken
// after any error that is not a directory.ErrNoAnswer.
func NewPool(size int, connect func(ctx context.Context) (Database, error)) *Pool {
	p := &Pool{connect: connect, idle: make(chan Database, size), mayOpen: make(chan struct{}, 1)}
	p.allow()
	return p
}

// Query runs a query. On a connection that turns out to be broken it is run again on another.
func (p *Pool) Query(ctx context.Context, query string, args [][]byte) (*Result, error) {
	for again := false; ; again = true {
		conn, err := p.take(ctx)
		if err != nil {
			return nil, err
		}
		result, err := conn.Query(ctx, query, args)
		if err == nil || errors.Is(err, directory.ErrNoAnswer) {
			p.idle <- conn
			return result, err
		}
		p.discard(conn)
		p.discardIdle() // they go to the same server, and each would use up a full query timeout
		if again || ctx.Err() != nil {
			return nil, err
		}
	}
}

func (p *Pool) take(ctx context.Context) (Database, error) {
	for ctx.Err() == nil {
		select {
		case conn := <-p.idle:
			return conn, nil
		default:
		}
		select {
		case conn := <-p.idle:
			return conn, nil
		case <-p.mayOpen:
			if conn, err := p.grow(ctx); conn != nil || err != nil {
				return conn, err
			}
		case <-ctx.Done():
		}
	}
	return nil, fmt.Errorf("all connections are busy: %w", ctx.Err())
}

// grow opens a connection. It returns nil and no error if the caller should wait for an open one.
func (p *Pool) grow(ctx context.Context) (Database, error) {
	if p.count(1) > cap(p.idle) {
		if p.count(-1) < cap(p.idle) { // one was closed meanwhile
			p.allow()
		}
		return nil, nil
	}
	conn, err := p.connect(ctx)
	if err != nil {
		if others := p.count(-1); others > 0 && errors.Is(err, ErrFull) {
			time.AfterFunc(fullPause, p.allow)
			return nil, nil
		}
	}
	p.allow()
	return conn, err
}

func (p *Pool) count(more int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open += more
	return p.open
}

func (p *Pool) allow() { wakeup.Signal(p.mayOpen) }

func (p *Pool) discard(conn Database) {
	_ = conn.Close() // the error no longer matters
	p.count(-1)
	p.allow()
}

func (p *Pool) discardIdle() {
	for {
		select {
		case conn := <-p.idle:
			p.discard(conn)
		default:
			return
		}
	}
}

// Close waits for queries in progress and closes the connections.
func (p *Pool) Close() error {
	for p.count(0) > 0 {
		select {
		case conn := <-p.idle:
			p.discard(conn)
		case <-p.mayOpen: // one was closed, maybe the last
		}
	}
	p.allow()
	return nil
}
