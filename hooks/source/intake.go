package source

import (
	"context"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
)

// A source moves data from an origin into the broker exactly once, across crashes:
//
//   - The Origin (a Receiver, or kafka.Reader) obtains records and offers them to its Intake, the sink.
//   - The translator turns each record into a PUBLISH with the source's templates (translator.go).
//   - Intake.Take publishes the messages, and writes the origin's progress to the notebook "sources" in the
//     same commit. The progress is a Kafka offset, or the ID of an HTTP request (dedup.go).
//   - Only then does the origin advance, or respond to the request.
//
// A record that can never become a message is counted and skipped. A temporary rejection ends the batch, and
// the origin offers the rest again. Source (source.go) is the hook that opens and closes the origin.

// Intake is the sink through which an origin passes records to its source. Its methods may be called from any
// goroutine.
type Intake struct {
	source     *Source
	translator *translator
	server     *mqtt.Server
	notebook   *mqtt.Notebook
	client     *mqtt.Client
}

// Name returns the name of the source.
func (in *Intake) Name() string { return in.source.name }

// Notebook waits until the server is serving, and returns the notebook in which all sources record their
// progress. After an error the notebook may hold part of a failed Take, and must not be read.
func (in *Intake) Notebook(ctx context.Context) (*mqtt.Notebook, error) {
	if err := in.server.Ready(ctx); err != nil {
		return nil, fmt.Errorf("the broker's store is unavailable: %w", err)
	}
	return in.notebook, nil
}

// Offer is a batch of records that an origin passes to Take.
type Offer struct {
	Records []Record
	// Waits, if not nil, is called when a connected subscriber's queue is too full for a record. Returning
	// true defers that record and all later ones.
	Waits func() bool
	// Notes returns the notebook entries that mark the first records as handled. Their keys must be new; see
	// mqtt.Notebook.Publish. refusals has one element for each of these records, at least one: nil, or why
	// the record produced no message. Notes may replace such an error with the one to be logged.
	Notes func(refusals []error) []mqtt.Note
}

// If an error from Take matches one of these, the progress so far is stored and the remaining records can be
// offered again. After any other error, no record is handled and nothing is stored.
var (
	// ErrCrowded means that the offer was deferred because a subscriber's queue is full.
	ErrCrowded = errors.New("a subscriber's queue is full")
	// ErrNotNow means that the broker has rejected a message temporarily.
	ErrNotNow = errors.New("the broker is temporarily not accepting messages")
)

// Take publishes records in order, and stores them in one commit with the entries from Offer.Notes. It
// returns how many were handled, that is, published or permanently rejected. An error explains why the rest
// were not.
func (in *Intake) Take(ctx context.Context, o *Offer) (n int, err error) {
	notebook, err := in.Notebook(ctx)
	if err != nil {
		return 0, err
	}
	refusals := make([]error, 0, len(o.Records))
	failure := notebook.Publish(in.client, func(b *mqtt.Batch) []mqtt.Note {
		for i := range o.Records {
			refusal := in.publish(b, &o.Records[i], o.Waits)
			if errors.Is(refusal, ErrCrowded) || errors.Is(refusal, ErrNotNow) {
				err = refusal
				break
			}
			refusals = append(refusals, refusal)
		}
		if len(refusals) == 0 {
			return nil
		}
		return o.Notes(refusals)
	})
	if failure != nil {
		return 0, fmt.Errorf("store messages: %w", failure)
	}
	for _, refusal := range refusals {
		if refusal == nil {
			in.source.stats.received.Add(1)
		} else {
			in.refused(refusal)
		}
	}
	return len(refusals), err
}

func (in *Intake) publish(b *mqtt.Batch, r *Record, waits func() bool) error {
	pk, err := in.translator.packet(r)
	switch {
	case err != nil:
		return err
	case waits != nil && b.Crowded(pk) && waits():
		return ErrCrowded
	}
	if err = b.Publish(pk); bridge.IsPassing(err) {
		return fmt.Errorf("%w: %w", ErrNotNow, err)
	}
	return err
}

// Up reports that records can arrive.
func (in *Intake) Up() {
	if in.source.stats.origin.Up() {
		in.source.log.Info("source is ingesting records")
	}
}

// Down reports why no records arrive. The origin keeps retrying.
func (in *Intake) Down(err error) {
	in.source.stats.blocked.Store(errors.Is(err, ErrNotNow))
	if !errors.Is(err, mqtt.ErrServerClosed) && in.source.stats.origin.Down(err) {
		in.source.log.Warn("source cannot ingest records", "err", err)
	}
}

// Behind reports the lag: how many unread records the origin has.
func (in *Intake) Behind(n int64) { in.source.stats.behind.Store(n) }

// Lost reports records that were gone before they were read; n is 0 if their number is unknown.
func (in *Intake) Lost(n int64, err error) {
	in.source.stats.expired.Add(n)
	in.source.stats.origin.RecordError(err)
	in.source.log.Warn("records deleted before the source read them", "err", err)
}

// Reset reports why the stored position no longer applies, so that the origin starts over as a new one would.
func (in *Intake) Reset(err error) {
	in.source.stats.origin.RecordError(err)
	in.source.log.Warn("source cannot resume from its stored position", "err", err)
}

// Repeated counts a record that was already published.
func (in *Intake) Repeated() { in.source.stats.repeated.Add(1) }

func (in *Intake) refused(err error) {
	n := in.source.stats.refused.Add(1)
	if _, isNews := in.source.stats.origin.Refuse(err); isNews {
		in.source.log.Warn("source rejected record", "refused", n, "err", err)
	}
}

// dedupLimitReached reports that no more request IDs will be stored today.
func (in *Intake) dedupLimitReached(limit int) {
	err := fmt.Errorf("today's limit of %d stored request IDs has been reached; until midnight UTC, duplicates of new requests are published again", limit)
	in.source.stats.origin.RecordError(err)
	in.source.log.Warn("source deduplication limit reached", "err", err)
}

func (in *Intake) denied(remote string, err error) {
	n := in.source.stats.denied.Add(1)
	if _, isNews := in.source.stats.origin.Refuse(err); isNews {
		in.source.log.Warn("source denied request", "remote", remote, "denied", n, "err", err)
	}
}
