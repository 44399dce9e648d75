package serve

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/logfile"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// This file handles outputs that are slow or blocked. Log lines are queued, and audit records make their requests wait.

// logFlushTimeout is how long a reload, a restart or a change of leader waits for the log.
const logFlushTimeout = 2 * time.Second

func (l *logs) newQueue(out io.Writer) *logfile.Queue {
	return &logfile.Queue{Out: out, OnDropped: func(lines int64) {
		l.Warn("log lines were dropped because the output was blocked or too slow", "dropped", lines)
	}}
}

// afterQueued calls f for the file, if there is one, once its queue is empty. If that takes long, it does not wait.
func (l *logs) afterQueued(f func(*logfile.File) error) error {
	if l.file == nil {
		return nil
	}
	blocked, idle := l.toFile.Flush(logFlushTimeout), l.toFile.Idle()
	if blocked == nil || idle == nil {
		return f(l.file)
	}
	go func() { //arch:ok it ends when the file has caught up
		<-idle
		if err := f(l.file); err != nil {
			l.Warn("cannot reopen or close the log file", "err", err)
		}
	}()
	return nil
}

func (l *logs) alarms() (all []apitypes.Alarm) {
	if l.toStderr.IsSlow() || l.toFile.IsSlow() {
		all = append(all, apitypes.Alarm{
			Name: "log_slow", Subject: "log", Text: "the log's output is slow, blocked or failing, so lines are delayed and may be dropped",
			Help: "check the disk of log.file, or the program that reads the broker's standard error",
		})
	}
	if l.audit.IsSlow() {
		all = append(all, apitypes.Alarm{
			Name: "log_slow", Subject: "audit.log", Text: "writes to the audit log are slow or blocked, so changes and dashboard logins wait",
			Help: "check the disk of the data directory",
		})
	}
	return all
}

func (l *logs) collector() prometheus.Collector {
	return prometheus.NewCounterFunc(
		prometheus.CounterOpts{Name: "linnet_log_lines_dropped_total", Help: "Log lines dropped because their output was blocked or too slow."},
		func() float64 { return float64(l.toStderr.Dropped() + l.toFile.Dropped()) })
}

// auditWriter measures the writes to the audit log. A record that cannot be written goes to the main log.
type auditWriter struct {
	file io.Writer
	log  *logs
}

func (w auditWriter) Write(record []byte) (int, error) {
	defer w.log.audit.Begin().End()
	n, err := w.file.Write(record)
	if n < len(record) {
		w.log.Error("cannot write to the audit log", "record", strings.TrimSpace(string(record)), "err", err)
	}
	return n, err
}

// openLogs opens a log whose last lines the process writes before it exits.
func (p *process) openLogs(cfg *config.Config) (*logs, error) {
	l, err := openLogs(cfg, p.std.Err)
	if err == nil {
		p.logQueues = slices.DeleteFunc(p.logQueues, func(q *logfile.Queue) bool { return q.Idle() == nil })
		p.logQueues = append(p.logQueues, l.toStderr, l.toFile)
	}
	return l, err
}

// logStallTimeout is how long an exit waits for an output that accepts nothing.
const logStallTimeout = 15 * time.Second

// awaitLogs waits until the queued lines are written or their output has stalled, and returns the process's result. The
// store is already closed. Signals are no longer handled, so another one ends the process.
func (p *process) awaitLogs(result error) error {
	var flushes sync.WaitGroup
	var stderrStalled atomic.Bool
	for _, q := range p.logQueues {
		flushes.Go(func() {
			err := q.FlushUnlessStalled(logStallTimeout)
			if _, isFile := q.Out.(*logfile.File); err != nil && !isFile {
				stderrStalled.Store(true)
			}
		})
	}
	flushes.Wait()
	if result != nil && stderrStalled.Load() { // printing the error would block too
		return errors.Join(result, cli.ExitCode(cli.Streams{Err: io.Discard}.Report(result)))
	}
	return result
}
