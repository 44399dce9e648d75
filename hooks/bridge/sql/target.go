package sql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/internal/batch"
	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/internal/retry"
)

// Target writes a row for each message. Make one with New.
type Target struct {
	address   string
	timeout   time.Duration
	statement *statement
	database  database
	link      bridge.Link
	queue     *batch.Queue
	sifting   bool // rows have been refused lately; owned by the queue's goroutine
}

// database is a connection to a database, opened on demand.
type database interface {
	// String names it, without secrets.
	String() string
	// connect makes the connection, if there is none, and then checks the statement.
	connect(ctx context.Context) error
	// write runs the statement for all rows or, with an error, for none.
	write(ctx context.Context, rows []batch.Item) error
	// sift is a slower write that skips refused rows. It returns the reason for each, and nil
	// for the others.
	sift(ctx context.Context, rows []batch.Item) (refusals []error, err error)
	// check finds what is wrong with the statement or the rights of the user. It changes
	// nothing.
	check(ctx context.Context) error
	disconnect()
	judge(err error) verdict
	maximumRows() int // in one write
}

// verdict is what an error means.
type verdict int

const (
	passing verdict = iota // the database cannot write now
	refused                // a row is at fault, and always will be
	unclear                // the row, the table, or the statement
	hungUp                 // the connection has ended without a reason
)

// New returns a Target, or an error naming the invalid option.
func New(o Options) (*Target, error) {
	if o.BatchSize < 0 || o.Timeout < 0 {
		return nil, errors.New("sql: batch_size and timeout must not be negative")
	}
	s, err := parse(o.Statement)
	if err != nil {
		return nil, fmt.Errorf("sql: %w", err)
	}
	db, err := open(o.URL, s)
	if err != nil {
		return nil, fmt.Errorf("sql: %w", err)
	}
	t := &Target{address: db.String(), timeout: o.Timeout, statement: s, database: db}
	if t.timeout == 0 {
		t.timeout = defaultTimeout
	}
	if o.BatchSize == 0 {
		o.BatchSize = defaultBatch
	}
	t.queue = batch.New(batch.Options{Size: min(o.BatchSize, db.maximumRows()), Bytes: batchBytes, Deliver: t.deliver, Look: t.look})
	return t, nil
}

// Open begins to connect.
func (t *Target) Open(link bridge.Link) error {
	t.link = link
	t.queue.Open()
	return nil
}

// Send puts a message into the next batch. Messages that were retained before the bridge
// existed have no time; they are skipped and done at once.
func (t *Target) Send(m *bridge.Message, done func(error)) {
	if err := bridge.CheckPayload(m, t.statement.template); err != nil && !m.At.IsZero() {
		done(bridge.Malformed(err))
		return
	}
	t.queue.Send(m, done)
}

// Close writes what it was given until ctx ends.
func (t *Target) Close(ctx context.Context) error {
	t.queue.Close(ctx)
	t.database.disconnect()
	return nil
}

const (
	lookTimeout  = 10 * time.Second
	upPause      = 10 * time.Second // between checks while the database is up
	downPause    = time.Second      // and while it is down
	firstPause   = 100 * time.Millisecond
	longestPause = 5 * time.Second
)

// look checks the database and the table, and returns when to check again.
func (t *Target) look(ctx context.Context) time.Duration {
	limited, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	err := t.database.connect(limited)
	if err == nil {
		if err = t.database.check(limited); err != nil { // it may have ended while it was idle
			t.database.disconnect()
			err = t.database.connect(limited)
		}
	}
	if ctx.Err() != nil {
		return downPause
	}
	if err != nil {
		t.down(err)
		return downPause
	}
	t.link.Up()
	return upPause
}

func (t *Target) down(err error) { t.link.Down(fmt.Errorf("%s: %w", t.address, err)) }

// siftRows is how many rows are sifted at once: PostgreSQL keeps 64 savepoints of a transaction in
// memory (https://www.postgresql.org/docs/current/subxacts.html).
const siftRows = 64

// deliver writes rows until the database has them, or will never have them. One that it does not
// take fails its whole transaction: the rows are bisected until they are few enough to sift, or
// that row is alone.
func (t *Target) deliver(ctx context.Context, rows []batch.Item) {
	size, failures, pauses := len(rows), 0, retry.Pauses{First: firstPause, Longest: longestPause}
	for len(rows) > 0 {
		if size = min(size, len(rows)); t.sifting {
			size = min(size, siftRows)
		}
		refusals, what, err := t.write(ctx, rows[:size])
		switch {
		case err == nil:
			t.finish(rows[:size], refusals)
			rows, size, failures = rows[size:], size*2, 0
			pauses.Reset()
		case ctx.Err() != nil:
			return
		case size == 1 && what == refused:
			t.finish(rows[:1], []error{err})
			rows = rows[1:]
		case size == 1 && (what == unclear || what == hungUp && failures > 0):
			rows[0].Done(bridge.Suspect(t.rowError(err)))
			return // the others are redelivered after it
		case size <= siftRows && what == refused && !t.sifting:
			t.sifting = true
		case what == refused || what == unclear:
			size /= 2
		default:
			size = max(size/2, 1)         // it may be too much for the timeout
			if failures++; failures > 1 { // at first the connection may have ended while it was idle
				t.down(err)
				pauses.Wait(ctx.Done())
			}
		}
	}
}

// finish reports the outcome of rows. Sifting goes on while it finds several.
func (t *Target) finish(rows []batch.Item, refusals []error) {
	found := 0
	for i, row := range rows {
		var err error
		if i < len(refusals) && refusals[i] != nil {
			err = bridge.Refuse(t.rowError(refusals[i]))
			found++
		}
		row.Done(err)
	}
	t.sifting = found > 1
}

// rowError marks a server's answer to a row as a quotation, since it may repeat the row's values.
func (t *Target) rowError(err error) error {
	return fmt.Errorf("%s: "+quote.Mark("%w"), t.address, err)
}

// write writes rows in one transaction, or returns an error and its verdict.
func (t *Target) write(ctx context.Context, rows []batch.Item) (refusals []error, what verdict, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	if err := t.database.connect(ctx); err != nil {
		return nil, passing, err
	}
	if t.sifting && len(rows) > 1 {
		refusals, err = t.database.sift(ctx, rows)
	} else {
		err = t.database.write(ctx, rows)
	}
	if err == nil {
		t.link.Up()
		return refusals, what, nil
	}
	if what = t.database.judge(err); ctx.Err() != nil {
		what = passing
	}
	if what == unclear && len(rows) == 1 {
		if wrong := t.database.check(ctx); wrong != nil { // with every row
			what, err = passing, wrong
		}
	}
	if what == passing || what == hungUp {
		t.database.disconnect() // another server may be the one to write to now
	}
	return nil, what, err
}

var _ bridge.Target = (*Target)(nil)
