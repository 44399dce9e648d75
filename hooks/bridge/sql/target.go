package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/internal/batch"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/internal/retry"
)

// Target writes a row for each message. Create one with New.
type Target struct {
	address     string
	timeout     time.Duration
	statement   *statement
	database    database
	link        bridge.Link
	queue       *batch.Queue
	skippingBad bool // rows have been rejected recently, so use writeSkippingBad; owned by the queue's goroutine
}

// database is a connection to a database, opened on demand.
type database interface {
	// String returns the address without credentials.
	String() string
	// connect connects and validates the statement, unless it is already connected.
	connect(ctx context.Context) error
	// write runs the statement for all rows or, with an error, for none.
	write(ctx context.Context, rows []batch.Item) error
	// writeSkippingBad is a slower write that skips rejected rows. It returns the error for each rejected
	// row, and nil for the others.
	writeSkippingBad(ctx context.Context, rows []batch.Item) (refusals []error, err error)
	// check validates the statement and the user's privileges, without changing any data.
	check(ctx context.Context) error
	disconnect()
	classify(err error) errorClass
	maximumRows() int // in one write
}

// errorClass is the category of a database error.
type errorClass int

const (
	transient errorClass = iota // the database cannot write now
	badRow                      // a row is refused, for its values or by a rule of the table
	ambiguous                   // the row, the table or the statement may be at fault
	hungUp                      // the connection closed without a reason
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
	t := &Target{address: db.String(), timeout: cmp.Or(o.Timeout, defaultTimeout), statement: s, database: db}
	size := min(cmp.Or(o.BatchSize, defaultBatch), db.maximumRows())
	t.queue = batch.New(batch.Options{Size: size, Bytes: batchBytes, Templates: []*bridge.Template{s.template}, Deliver: t.deliver, Check: t.check})
	return t, nil
}

// Open starts connecting.
func (t *Target) Open(link bridge.Link) error {
	t.link = link
	t.queue.Open()
	return nil
}

// Send puts a message into the next batch. Messages that were retained before the bridge
// existed have no time; they are skipped and done at once.
func (t *Target) Send(m *bridge.Message, done func(error)) { t.queue.Send(m, done) }

// Close writes the pending messages until ctx is done.
func (t *Target) Close(ctx context.Context) error {
	t.queue.Close(ctx)
	t.database.disconnect()
	return nil
}

const (
	checkTimeout      = 10 * time.Second
	upCheckInterval   = 10 * time.Second // between checks while the database is up
	downCheckInterval = time.Second      // and while it is down
)

// check verifies the database and the table, and returns when to check again.
func (t *Target) check(ctx context.Context) time.Duration {
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err := t.database.connect(limited)
	if err == nil {
		if err = t.database.check(limited); err != nil { // the connection may have closed while idle
			t.database.disconnect()
			err = t.database.connect(limited)
		}
	}
	if ctx.Err() != nil {
		return downCheckInterval
	}
	if err != nil {
		t.down(err)
		return downCheckInterval
	}
	t.link.Up()
	return upCheckInterval
}

func (t *Target) down(err error) { t.link.Down(fmt.Errorf("%s: %w", t.address, err)) }

// maxSavepointRows limits the rows in one writeSkippingBad call: PostgreSQL keeps 64 savepoints of a
// transaction in memory (https://www.postgresql.org/docs/current/subxacts.html).
const maxSavepointRows = 64

// deliver writes rows until each is stored or refused. A bad row fails its whole transaction, so
// the batch is bisected until it is small enough for writeSkippingBad, or the row is alone.
func (t *Target) deliver(ctx context.Context, rows []batch.Item) {
	size, failures, recovery := len(rows), 0, retry.Recovery{Report: t.down, Discard: t.database.disconnect}
	for {
		if rows = slices.DeleteFunc(rows, batch.Item.ReturnIfRecalled); len(rows) == 0 {
			return
		}
		if size = min(size, len(rows)); t.skippingBad {
			size = min(size, maxSavepointRows)
		}
		refusals, class, err := t.write(ctx, rows[:size])
		switch {
		case err == nil:
			t.finish(rows[:size], refusals)
			rows, size, failures = rows[size:], size*2, 0
			recovery.Succeeded()
		case ctx.Err() != nil:
			return
		case size == 1 && class == badRow:
			t.finish(rows[:1], []error{err})
			rows = rows[1:]
		case size == 1 && (class == ambiguous || class == hungUp && failures > 0):
			if class == hungUp {
				recovery.Discard()
			}
			rows[0].Done(bridge.Suspect(t.rowError(err)))
			return // the others are redelivered after it
		case size <= maxSavepointRows && class == badRow && !t.skippingBad:
			t.skippingBad = true
		case class == badRow || class == ambiguous:
			size /= 2
		default:
			size = max(size/2, 1)          // the batch may be too large for the timeout
			if failures++; failures == 1 { // the connection may have closed while idle
				recovery.Discard()
			} else {
				recovery.Failed(ctx.Done(), err)
			}
		}
	}
}

// finish reports the results of rows. Skipping mode stays on while it finds more than one bad row per write.
func (t *Target) finish(rows []batch.Item, refusals []error) {
	found := 0
	for i, row := range rows {
		var err error
		if i < len(refusals) && refusals[i] != nil {
			err = bridge.Defer(t.rowError(refusals[i]))
			found++
		}
		row.Done(err)
	}
	t.skippingBad = found > 1
}

// rowError marks a server's response to a row as a quotation, since it may repeat the row's values.
func (t *Target) rowError(err error) error {
	return fmt.Errorf("%s: "+quote.Mark("%w"), t.address, err)
}

// write writes rows in one transaction, or returns an error and its class.
func (t *Target) write(ctx context.Context, rows []batch.Item) (refusals []error, class errorClass, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	if err := t.database.connect(ctx); err != nil {
		return nil, transient, err
	}
	held := lease.Of(t.link)
	if err := held.Err(); err != nil {
		return nil, transient, err
	}
	ctx = lease.NewContext(ctx, held) // for writes that take several round trips
	if t.skippingBad && len(rows) > 1 {
		refusals, err = t.database.writeSkippingBad(ctx, rows)
	} else {
		err = t.database.write(ctx, rows)
	}
	if err == nil {
		t.link.Up()
		return refusals, class, nil
	}
	if class = t.database.classify(err); ctx.Err() != nil || held.Err() != nil {
		class = transient
	}
	if class == ambiguous && len(rows) == 1 {
		if wrong := t.database.check(ctx); wrong != nil { // then every row would fail
			class, err = transient, wrong
		}
	}
	return nil, class, err
}

var _ bridge.Target = (*Target)(nil)
