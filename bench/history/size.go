package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// The large history has many topics. The messages of one additional topic are spread evenly through it.
const (
	sizeTopics     = 100_000
	sizePayload    = 100
	soughtTopic    = "sensors/50000/sought"
	soughtMessages = 3600
	batch          = 1000
)

func measureSize(ctx context.Context, out io.Writer, dir string, messages int) error {
	s, err := open(dir, unbounded)
	if err != nil {
		return err
	}
	if err := errors.Join(fill(out, s, messages), s.Close()); err != nil {
		return err
	}
	// The first reader may have to wait for the disk. The second finds the files in the operating system's cache.
	for range 2 {
		if err := startAndSeek(ctx, out, dir); err != nil {
			return err
		}
	}
	if s, err = open(dir, unbounded); err != nil {
		return err
	}
	bytes := s.MessageHistories()[0].Bytes
	if err := errors.Join(readBeside(ctx, out, s), s.Close()); err != nil {
		return err
	}
	if s, err = open(dir, bytes/2); err != nil {
		return err
	}
	began := time.Now()
	for s.MessageHistories()[0].Bytes > bytes/2 && time.Since(began) < time.Minute {
		<-time.After(time.Millisecond)
	}
	printLine(out, "trimmed to %d MiB: %v", s.MessageHistories()[0].Bytes>>20, since(began))
	return s.Close()
}

func since(began time.Time) time.Duration { return time.Since(began).Round(100 * time.Microsecond) }

func liveHeap() string {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return fmt.Sprintf("%.1f MiB of live heap", float64(stats.HeapAlloc)/(1<<20))
}

func fill(out io.Writer, s *mqtt.Server, messages int) (err error) {
	payloads, publisher := readings(sizePayload), s.NewClient(nil, "local", "sensor", true)
	sought := 0
	for n := 0; n < messages && err == nil; {
		var refused error
		err = s.Notebook("none").Publish(publisher, func(b *mqtt.Batch) []mqtt.Note {
			for end := n + batch; n < end && refused == nil; n++ {
				pk := packets.Publish{Topic: topicOf(n % sizeTopics * 7919 % sizeTopics), Payload: payloads[n%len(payloads)], QoS: 1}
				if int64(sought)*int64(messages) < int64(n)*soughtMessages {
					pk.Topic, sought = soughtTopic, sought+1
				}
				refused = b.Publish(&pk)
			}
			return nil
		})
		if err = errors.Join(err, refused); n%max(batch, messages/5) < batch {
			printLine(out, "%d messages: %s", n, liveHeap())
		}
	}
	return err
}

func startAndSeek(ctx context.Context, out io.Writer, dir string) error {
	began := time.Now()
	s, err := open(dir, unbounded)
	if err != nil {
		return err
	}
	printLine(out, "start with %d MiB of history: %v", s.MessageHistories()[0].Bytes>>20, since(began))
	return errors.Join(seek(ctx, out, s), s.Close())
}

// seek reads the one topic, first with nothing in the store's cache.
func seek(ctx context.Context, out io.Writer, s *mqtt.Server) error {
	for _, when := range []string{"first", "again"} {
		began, n := time.Now(), 0
		q := mqtt.HistoryQuery{Filter: soughtTopic, From: began.Add(-time.Hour)}
		if err := s.ReadMessageHistory(ctx, q, func(*mqtt.HistoryMessage) bool { n++; return true }); err != nil {
			return err
		}
		printLine(out, "%d messages of one topic, %s: %v", n, when, since(began))
	}
	return nil
}

// readBeside measures a publisher's acknowledgement latency, with and without a concurrent reader of the
// whole history.
func readBeside(ctx context.Context, out io.Writer, s *mqtt.Server) error {
	end := time.Now().Add(time.Second)
	alone, err := timePublisher(s, func() bool { return time.Now().After(end) })
	if err != nil {
		return err
	}
	var over atomic.Bool
	var wg sync.WaitGroup
	var unread error
	wg.Go(func() {
		defer over.Store(true)
		began, n := time.Now(), 0
		unread = s.ReadMessageHistory(ctx, mqtt.HistoryQuery{Filter: "#"}, func(*mqtt.HistoryMessage) bool { n++; return true })
		printLine(out, "all %d messages: %v; then %s", n, since(began), liveHeap())
	})
	beside, err := timePublisher(s, over.Load)
	wg.Wait()
	printLine(out, "acknowledgment latency alone: %s; during that read: %s", alone, beside)
	return errors.Join(err, unread)
}

func timePublisher(s *mqtt.Server, over func() bool) (string, error) {
	var times []time.Duration
	for len(times) == 0 || !over() {
		began := time.Now()
		if err := s.Publish("sensors/live", nil, false, 1); err != nil {
			return "", err
		}
		times = append(times, time.Since(began).Round(time.Microsecond))
		<-time.After(5 * time.Millisecond)
	}
	slices.Sort(times)
	return fmt.Sprintf("median %v, p99 %v", times[len(times)/2], times[len(times)*99/100]), nil
}
