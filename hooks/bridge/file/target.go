package file

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/internal/batch"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/syserr"
)

// Target writes a line for each message. Create one with New.
type Target struct {
	name, line *bridge.Template // line may be nil
	files      files
	link       bridge.Link
	queue      *batch.Queue
}

const (
	batchSize  = 1000
	batchBytes = 4 << 20 // payload bytes after which a batch is full

	checkInterval = 10 * time.Second // between two checks of the directory
)

// New returns a Target, or an error naming the invalid option.
func New(o Options) (*Target, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("file: %w", err)
	}
	t := &Target{files: files{options: o}}
	if t.name, t.line, err = o.templates(); err != nil {
		return nil, fmt.Errorf("file: %w", err)
	}
	t.queue = batch.New(batch.Options{Size: batchSize, Bytes: batchBytes, Templates: []*bridge.Template{t.name, t.line}, Deliver: t.deliver, Check: t.check})
	return t, nil
}

// Open starts writing.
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
	return t.files.close()
}

// Removed returns how many files it has removed because a name had more than Options.MaximumFiles.
func (t *Target) Removed() int64 { return t.files.removed.Load() }

// check reopens the directory, and reports the result to the bridge. Files may have been moved, or the
// directory replaced, in the meantime.
func (t *Target) check(context.Context) time.Duration {
	_ = t.files.close() // no write is in progress
	retry.Report(t.link, t.files.open())
	return checkInterval
}

// part is the portion of a batch that goes to one file name.
type part struct {
	name  string
	lines bytes.Buffer
	items []batch.Item
}

// deliver writes a batch to disk, with retries.
func (t *Target) deliver(ctx context.Context, items []batch.Item) {
	for _, p := range t.parts(items) {
		if ctx.Err() != nil || !t.write(ctx, p) { // a batch with many names can take a long time on a slow disk
			return
		}
	}
}

// write writes the lines for one name, and reports whether to continue with the batch.
func (t *Target) write(ctx context.Context, p *part) bool {
	recovery := retry.Recovery{Report: t.link.Down, Discard: func() { _ = t.files.close() }} // the directory may have been replaced
	for {
		err := t.files.open()
		if lease.Of(t.link).Err() != nil { // the directory may be shared, and slow to list
			return false
		}
		isDown := err != nil
		if !isDown {
			err = t.files.append(p.name, p.lines.Bytes())
		}
		if err == nil || errors.Is(err, errName) {
			t.link.Up()
			batch.Finish(p.items, bridge.Refuse(err))
			return true
		}
		if !isDown && !isDiskError(err) { // the file system may have rejected the name
			recovery.Discard()
			p.items[0].Done(bridge.Suspect(err))
			return false
		}
		if !recovery.Failed(ctx.Done(), err) {
			return false
		}
	}
}

// isDiskError reports whether an error is a problem of the disk or directory rather than of a message.
func isDiskError(err error) bool {
	return slices.ContainsFunc([]error{fs.ErrPermission, fs.ErrNotExist, syserr.ENOSPC, syserr.EDQUOT, syserr.EROFS, syscall.EIO, syscall.EMFILE},
		func(known error) bool { return errors.Is(err, known) })
}

// parts groups a batch by file name, in the order of each name's first message.
func (t *Target) parts(items []batch.Item) (all []*part) {
	named := map[string]*part{}
	for _, item := range items {
		name := t.name.Text(item.Message)
		p := named[name]
		if p == nil {
			p = &part{name: name}
			named[name] = p
			all = append(all, p)
		}
		p.lines.Write(t.lineOf(item.Message))
		p.lines.WriteByte('\n')
		p.items = append(p.items, item)
	}
	return all
}

// lineOf is the JSON of a message in one line: a line break is escaped inside strings, and
// is only white space elsewhere.
func (t *Target) lineOf(m *bridge.Message) []byte {
	if t.line == nil {
		return m.JSON()
	}
	line := t.line.Append(nil, m)
	for i, b := range line {
		if b == '\n' || b == '\r' {
			line[i] = ' '
		}
	}
	return line
}

var _ bridge.Target = (*Target)(nil)
