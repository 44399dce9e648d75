package rest

import (
	"fmt"
	"sync"

	"github.com/linnetmq/linnet/packets"
)

// importer publishes the messages of an import concurrently, since each may wait for
// the disk. Those on one topic keep their order.
type importer struct {
	publish func(*packets.Publish) error
	tasks   sync.WaitGroup
	// The topics of the messages in flight, and the total size of their lines.
	topics  map[string]bool
	bytes   int
	started int // number of messages so far

	mu     sync.Mutex
	stored int
	before int   // number of messages before the first failure
	err    error // the first failure
}

// importsAtOnce limits the messages of an import that are in flight. The lines of all but the last are limited to
// importBytesAtOnce, because only the longest line is charged to the memory budget.
const (
	importsAtOnce     = 64
	importBytesAtOnce = freeRequestMemory
)

func newImporter(publish func(*packets.Publish) error) *importer {
	return &importer{publish: publish, topics: make(map[string]bool)}
}

// add starts publishing the message on line n. After a failure it does nothing.
func (im *importer) add(n int, line []byte) {
	number := im.started
	im.started++
	pk, err := parseImport(line)
	if err != nil {
		im.done(n, number, err)
		return
	}
	if im.topics[pk.Topic] || len(im.topics) == importsAtOnce || im.bytes > importBytesAtOnce {
		im.tasks.Wait()
		clear(im.topics)
		im.bytes = 0
	}
	if im.failed() {
		return
	}
	im.topics[pk.Topic] = true
	im.bytes += len(line)
	im.tasks.Go(func() { im.done(n, number, im.publish(pk)) })
}

func (im *importer) done(n, number int, err error) {
	im.mu.Lock()
	defer im.mu.Unlock()
	switch {
	case err == nil:
		im.stored++
	case im.err == nil || number < im.before:
		im.before, im.err = number, fmt.Errorf("line %d: %w", n, err)
	}
}

func (im *importer) failed() bool {
	im.mu.Lock()
	defer im.mu.Unlock()
	return im.err != nil
}
