package loadgen

import (
	"fmt"
	"time"
)

// startProgress writes the message rates once a second until stop is called.
func (b *bench) startProgress() (stop func()) {
	last := b.sample()
	return b.startLines(func() string {
		s := b.sample()
		d := s.since(last).Seconds()
		defer func() { last = s }()
		return fmt.Sprintf("sent %s/s  received %s/s", grouped(float64(s.sent-last.sent)/d), grouped(float64(s.received-last.received)/d))
	})
}

// startCount is like startProgress, for a count that approaches a total.
func (b *bench) startCount(what string, count func() int64, all int64) (stop func()) {
	return b.startLines(func() string {
		return fmt.Sprintf("%s %s of %s", what, grouped(float64(count())), grouped(float64(all)))
	})
}

// startLines writes the result of line once a second until stop is called.
func (b *bench) startLines(line func() string) (stop func()) {
	if b.cfg.Progress == nil {
		return func() {}
	}
	done, finished := make(chan struct{}), make(chan struct{})
	b.readers.Go(func() {
		defer close(finished)
		ticker := time.NewTicker(b.every)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				printf(b.cfg.Progress, "\r%3.0f s  %-60s", time.Duration(b.now()).Seconds(), line())
			case <-done:
				printf(b.cfg.Progress, "\r%70s\r", "")
				return
			}
		}
	})
	return func() {
		close(done)
		<-finished
	}
}

// sentByAll returns how many messages the publishers have sent.
func (b *bench) sentByAll() (n int64) {
	for _, p := range b.publishers {
		n += p.sent.Load()
	}
	return n
}
