package recorder

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// ChangeMessage is the message of the audit log lines that describe a change.
const ChangeMessage = "change by the management api"

// changeOf builds a change from the fields of its audit log line. It modifies fields and keeps it as Details.
func changeOf(at time.Time, fields map[string]string) apitypes.Change {
	take := func(key string) string {
		defer delete(fields, key)
		return fields[key]
	}
	c := apitypes.Change{At: at, Who: take("who"), From: take("from"), Operation: take("operation"), Method: take("method"), Path: format.Truncate(take("path"))}
	c.Status, _ = strconv.Atoi(take("status")) // 0 if the line has no status
	delete(fields, "took")
	for key, text := range fields {
		limit := 200
		if key == "usernames" { // so that a search finds them
			limit = 8 << 10
		}
		if fields[key] = textfile.Excerpt(text, limit); text == "" || strings.HasPrefix(text, "0001-01-01T") { // the zero time
			delete(fields, key)
		}
	}
	if len(fields) > 0 {
		c.Details = fields
	}
	return c
}

// changeLog holds the most recent changes. It is a dataset.
type changeLog struct {
	file    string    // path of the audit log
	started time.Time // later lines of the file are also passed to add, so load skips them
	// Publishing and forbidden requests are kept apart from other changes. Otherwise a busy application, or
	// any key with a narrow scope, could evict those. So could tenants.
	changes, routine, tenants *journal[apitypes.Change]
}

func newChangeLog(file string) *changeLog {
	return &changeLog{
		file: file, started: time.Now(),
		changes: newJournal[apitypes.Change]("change", RecentLimit), routine: newJournal[apitypes.Change]("request", RecentLimit),
		tenants: newJournal[apitypes.Change]("tenant-change", RecentLimit),
	}
}

func (l *changeLog) add(c apitypes.Change) {
	switch {
	case c.Publishes() || c.Status == http.StatusForbidden:
		l.routine.add(c)
	case c.Details["confined_to"] != "":
		l.tenants.add(c)
	default:
		l.changes.add(c)
	}
}

// list returns the matching changes, the newest first.
func (l *changeLog) list(match func(*apitypes.Change) bool) []apitypes.Change {
	list := append(append(l.changes.list(match), l.routine.list(match)...), l.tenants.list(match)...)
	slices.Reverse(list)
	slices.SortStableFunc(list, func(a, b apitypes.Change) int { return b.At.Compare(a.At) })
	return list
}

func (l *changeLog) unsaved() []mqtt.Note {
	return slices.Concat(l.changes.unsaved(), l.routine.unsaved(), l.tenants.unsaved())
}

// load reads the stored changes, and then any newer ones from the audit log. The store lacks the changes made
// in the last seconds before a crash, by an earlier release, or while there was no store.
func (l *changeLog) load(book *mqtt.Notebook) error {
	err := errors.Join(l.changes.load(book), l.routine.load(book), l.tenants.load(book))
	var known time.Time
	if list := l.list(func(c *apitypes.Change) bool { return c.At.Before(l.started) }); len(list) > 0 {
		known = list[0].At
	}
	text, unread := tail(l.file, auditTail)
	for line := range bytes.Lines(text) {
		if c, ok := parseChange(line); ok && c.At.After(known) && c.At.Before(l.started) {
			l.add(c)
		}
	}
	return errors.Join(err, unread)
}

// auditTail is the number of bytes read from the end of the audit log at startup, about 4000 changes.
const auditTail = 1 << 20

// tail returns up to limit bytes from the end of a file, or nothing if the file does not exist.
func tail(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // opened for reading only
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-limit), limit))
}

// parseChange reads a line that slog's JSON handler wrote; ok is false if it
// does not describe a change.
func parseChange(line []byte) (c apitypes.Change, ok bool) {
	var values map[string]any
	d := json.NewDecoder(bytes.NewReader(line))
	d.UseNumber()
	if d.Decode(&values) != nil || values["msg"] != ChangeMessage || values["who"] == "nobody" {
		return c, false
	}
	fields := make(map[string]string, len(values))
	for key, v := range values {
		fields[key] = fmt.Sprint(v)
	}
	at, err := time.Parse(time.RFC3339Nano, fields["time"])
	delete(fields, "time")
	delete(fields, "msg")
	if level := fields["level"]; level == strings.ToUpper(level) { // the line's own level; a lowercase value is the argument of setLogLevel
		delete(fields, "level")
	}
	return changeOf(at, fields), err == nil
}
