package userapi

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
	"github.com/linnetmq/linnet/internal/textfile"
)

const (
	jsonLines    = "application/x-ndjson"
	maximumLine  = 16 << 20
	stallTimeout = time.Minute // for each read of an import and each write of an export
)

// entry is a line of an import or export. Exactly one field is set.
type entry struct {
	Role     *userdb.Role     `json:"role,omitempty"`
	Group    *userdb.Group    `json:"group,omitempty"`
	Settings *userdb.Settings `json:"settings,omitempty"`
	User     *account         `json:"user,omitempty"`
}

func (e *entry) put(tx *userdb.Tx) error {
	var objects []userdb.Object
	if e.Role != nil {
		objects = append(objects, e.Role)
	}
	if e.Group != nil {
		objects = append(objects, e.Group)
	}
	if e.Settings != nil {
		objects = append(objects, e.Settings)
	}
	if e.User != nil {
		if err := e.User.hash(); err != nil {
			return err
		}
		objects = append(objects, &e.User.User)
	}
	if len(objects) != 1 {
		return errors.New("expected exactly one of user, group, role and settings")
	}
	return tx.Put(objects[0])
}

func entryOf(o userdb.Object) (e entry) {
	switch o := o.(type) {
	case *userdb.Role:
		e.Role = o
	case *userdb.Group:
		e.Group = o
	case *userdb.Settings:
		e.Settings = o
	case *userdb.User:
		e.User = &account{User: *o}
	}
	return e
}

// importInput gives the operation the body as a stream.
type importInput struct{ request huma.Context }

// Resolve implements huma.Resolver.
func (in *importInput) Resolve(ctx huma.Context) []error {
	in.request = ctx
	return nil
}

// Read reads the body. It fails if the client stalls, which would block other imports.
func (in *importInput) Read(b []byte) (int, error) {
	_ = in.request.SetReadDeadline(time.Now().Add(stallTimeout)) // fails only if the connection has no deadlines
	n, err := in.request.BodyReader().Read(b)
	_ = in.request.SetReadDeadline(time.Time{}) // as above
	return n, err
}

type importResult struct {
	Created  userdb.Counts `json:"created"`
	Replaced userdb.Counts `json:"replaced"`
}

func (r *routes) registerBulk() {
	text := &huma.MediaType{Schema: &huma.Schema{Type: huma.TypeString}}
	op := r.operation("importDatabase", http.MethodPost, "/import", "Import JSON Lines or CSV; after an error, nothing has changed")
	op.RequestBody = &huma.RequestBody{Content: map[string]*huma.MediaType{jsonLines: text, "text/csv": text}}
	huma.Register(r.API, op, r.importAll)
	op = r.operation("exportDatabase", http.MethodGet, "/export", "Export the database as JSON Lines, including password hashes")
	op.Responses = map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{jsonLines: text}}}
	huma.Register(r.API, op, func(context.Context, *struct{}) (*huma.StreamResponse, error) {
		return &huma.StreamResponse{Body: r.export}, nil
	})
}

func (r *routes) importAll(ctx context.Context, in *importInput) (*struct{ Body importResult }, error) {
	read := readJSONLines
	if strings.HasPrefix(in.request.Header("Content-Type"), "text/csv") {
		read = readCSV
	}
	body := bufio.NewReaderSize(in, 64<<10)
	switch start, _ := body.Peek(3); { // the next read reports an error
	case bytes.Equal(start, []byte("\xef\xbb\xbf")):
		_, _ = body.Discard(3) // they are buffered
	case bytes.HasPrefix(start, []byte("\xff\xfe")), bytes.HasPrefix(start, []byte("\xfe\xff")):
		return nil, huma.Error422UnprocessableEntity("the file is encoded as UTF-16; save it as UTF-8")
	}
	done, err := r.db.Import(ctx, nil, func(tx *userdb.Tx) error { return read(body, tx) })
	if err != nil {
		return nil, r.problem(err)
	}
	result := importResult(done)
	r.Audit(ctx, slog.String("content", auditText(result)))
	return &struct{ Body importResult }{result}, r.problem(r.db.Applied(ctx))
}

func readJSONLines(body *bufio.Reader, tx *userdb.Tx) error {
	lines, n := bufio.NewScanner(body), 1
	lines.Buffer(nil, maximumLine)
	for ; lines.Scan(); n++ {
		if err := putLine(bytes.TrimSpace(lines.Bytes()), tx); err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("line %d: %w", n, err)
	}
	return nil
}

func putLine(line []byte, tx *userdb.Tx) error {
	if len(line) == 0 {
		return nil
	}
	if err := textfile.Check(line); err != nil {
		return err
	}
	var e entry
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&e); err != nil {
		return fmt.Errorf(`%w; expected a line such as {"user":{"username":"ann"}}`, err)
	}
	if decoder.InputOffset() != int64(len(line)) {
		return errors.New("unexpected text after the object; put each object on its own line")
	}
	return e.put(tx)
}

// export aborts the response after an error, so that a partial export does not look complete.
func (r *routes) export(ctx huma.Context) {
	ctx.SetHeader("Content-Type", jsonLines)
	out := bufio.NewWriterSize(deadlineWriter{ctx.BodyWriter()}, 64<<10)
	encoder := json.NewEncoder(out)
	for o, err := range r.db.Export(ctx.Context()) {
		if err != nil || encoder.Encode(entryOf(o)) != nil {
			panic(http.ErrAbortHandler)
		}
	}
	if out.Flush() != nil {
		panic(http.ErrAbortHandler)
	}
}

// deadlineWriter gives each write of a response its own deadline.
type deadlineWriter struct{ io.Writer }

// Write sends a part of the response.
func (w deadlineWriter) Write(b []byte) (int, error) {
	if response, ok := w.Writer.(http.ResponseWriter); ok {
		_ = http.NewResponseController(response).SetWriteDeadline(time.Now().Add(stallTimeout)) // fails only if the writer has no deadlines
	}
	return w.Writer.Write(b)
}
