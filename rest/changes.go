package rest

import (
	"bytes"
	"context"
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

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
)

// changeView is a request that asked for a change.
type changeView struct {
	At        time.Time         `json:"at"`
	Who       string            `json:"who"`
	From      string            `json:"from" doc:"Address of the caller."`
	Operation string            `json:"operation,omitzero" doc:"The operationId of the request; missing on other routes and where nobody logged in."`
	Method    string            `json:"method"`
	Path      string            `json:"path"`
	Status    int               `json:"status" doc:"HTTP status of the response; 400 and above: nothing was changed."`
	Details   map[string]string `json:"details,omitempty" doc:"What else the audit log says, such as the user name or the topic."`
}

// changeList lists changes made through the management API.
type changeList struct {
	Changes []changeView `json:"changes" nullable:"false" doc:"The newest first."`
}

type changesInput struct {
	Search    string    `query:"search" maxLength:"1000" doc:"Only those with this text in who, from, operation, path or details, in upper or lower case."`
	Since     time.Time `query:"since" doc:"Only those after this time."`
	Published string    `query:"published" enum:"true,false" doc:"Only requests to publish messages, or only others."`
	Limit     int       `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"How many to return at most."`
}

func (h *Handler) changeOperations(a huma.API) {
	register(a, operation{
		id: "listChanges", method: http.MethodGet, path: "/changes", scope: ScopeAdmin, tag: "node",
		summary:     "List recent changes made through this API, and who made them",
		description: "The last 1000, including those from before a restart, and separately the last 1000 that published messages or lacked the scope. The audit log has all of them.",
	}, func(_ context.Context, in *changesInput) (*body[changeList], error) {
		h.persister.awaitLoaded()
		search := newSearch(in.Search)
		list := h.changes.list(func(c *changeView) bool {
			found := search.in(c.Who, c.From, c.Operation, c.Path)
			for _, detail := range c.Details {
				found = found || search.in(detail)
			}
			return found && c.At.After(in.Since) && matchesBool(in.Published, c.publishes())
		})
		return respond(changeList{list[:min(in.Limit, len(list))]}), nil
	})
}

// changeOf builds a change from the fields of its audit log line. It modifies fields and keeps it as Details.
func changeOf(at time.Time, fields map[string]string) changeView {
	take := func(key string) string {
		defer delete(fields, key)
		return fields[key]
	}
	c := changeView{At: at, Who: take("who"), From: take("from"), Operation: take("operation"), Method: take("method"), Path: truncate(take("path"))}
	c.Status, _ = strconv.Atoi(take("status")) // 0 if the line has no status
	delete(fields, "took")
	for key, text := range fields {
		if fields[key] = textfile.Excerpt(text, 200); text == "" || strings.HasPrefix(text, "0001-01-01T") { // the zero time
			delete(fields, key)
		}
	}
	if len(fields) > 0 {
		c.Details = fields
	}
	return c
}

func (c *changeView) publishes() bool {
	return slices.Contains([]string{"/api/v1/publish", "/api/v1/publish/bulk", "/publish", "/api/v1/mqtt/message"}, c.Path)
}

// changeLog holds the most recent changes. It is a dataset.
type changeLog struct {
	file    string    // Options.AuditFile
	started time.Time // later lines of the file are also passed to add, so load skips them
	// Publishing and forbidden requests are kept apart from other changes. Otherwise a busy application, or
	// any key with a narrow scope, could evict those.
	changes, routine *journal[changeView]
}

func newChangeLog(file string) *changeLog {
	return &changeLog{
		file: file, started: time.Now(),
		changes: newJournal[changeView]("change", recentLimit), routine: newJournal[changeView]("request", recentLimit),
	}
}

func (l *changeLog) add(c changeView) {
	if c.publishes() || c.Status == http.StatusForbidden {
		l.routine.add(c)
	} else {
		l.changes.add(c)
	}
}

// list returns the matching changes, the newest first.
func (l *changeLog) list(match func(*changeView) bool) []changeView {
	list := append(l.changes.list(match), l.routine.list(match)...)
	slices.Reverse(list)
	slices.SortStableFunc(list, func(a, b changeView) int { return b.At.Compare(a.At) })
	return list
}

func (l *changeLog) unsaved() []mqtt.Note { return append(l.changes.unsaved(), l.routine.unsaved()...) }

// load reads the stored changes, and then any newer ones from the audit log. The store lacks the changes made
// in the last seconds before a crash, by an earlier release, or while there was no store.
func (l *changeLog) load(book *mqtt.Notebook) error {
	err := errors.Join(l.changes.load(book), l.routine.load(book))
	var known time.Time
	if list := l.list(func(c *changeView) bool { return c.At.Before(l.started) }); len(list) > 0 {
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
func parseChange(line []byte) (c changeView, ok bool) {
	var values map[string]any
	d := json.NewDecoder(bytes.NewReader(line))
	d.UseNumber()
	if d.Decode(&values) != nil || values["msg"] != changeMessage || values["who"] == "nobody" {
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
