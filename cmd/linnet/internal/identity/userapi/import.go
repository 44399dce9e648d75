package userapi

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/passwdfile"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest"
)

// The media types of imports and exports.
const (
	jsonLinesType = "application/x-ndjson"
	csvType       = "text/csv"
	passwdType    = "text/x-passwd" //nolint:gosec // a media type, only for imports
)

var errTime = errors.New("must be a time with a zone, such as 2030-01-31T00:00:00Z")

// bulkContent describes the body of an import or export.
func bulkContent() map[string]*huma.MediaType {
	text := &huma.MediaType{Schema: &huma.Schema{Type: huma.TypeString}}
	return map[string]*huma.MediaType{jsonLinesType: text, csvType: text}
}

// importInput gives the operation the body as a stream.
type importInput struct {
	Merge       bool     `query:"merge" default:"true" doc:"If true, an existing object keeps the fields that the file omits. If false, it is replaced completely."`
	DryRun      bool     `query:"dry_run" doc:"If true, the file is checked and the result is reported, but nothing changes."`
	MoveUsers   bool     `query:"move_users" doc:"If true, the file may take users out of their tenant. Otherwise that is an error."`
	LoginMethod string   `query:"login_method" enum:"any,password,certificate" doc:"The login method of all users in the file, whatever the file or the database has for them."`
	Roles       []string `query:"role,explode" maxItems:"100" doc:"A role to add to all users in the file. It can be repeated."`
	request     huma.Context
}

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

type importResult userdb.ImportSummary

type importProgress struct {
	Running bool  `json:"running"`
	Objects int64 `json:"objects" doc:"How many the running import has read. None is visible before it has succeeded."`
}

func (r *routes) registerImport() {
	op := r.operation("importDatabase", http.MethodPost, "/import", "Import JSON Lines, CSV or a password file")
	op.Description = "Accepts the formats of exportDatabase, in any size, and a password file of Linnet or Mosquitto, which is always merged. " +
		"If a line is invalid, the error names it and its field, and nothing is imported."
	op.RequestBody = &huma.RequestBody{Content: bulkContent()}
	op.RequestBody.Content[passwdType] = op.RequestBody.Content[csvType]
	huma.Register(r.API, r.Asking(op), r.importAll)
	huma.Register(r.API, r.operation("getDatabaseImport", http.MethodGet, "/import", "Get the progress of the running import"),
		func(context.Context, *struct{}) (*struct{ Body importProgress }, error) {
			out := new(struct{ Body importProgress })
			if im := r.importing.Load(); im != nil {
				out.Body = importProgress{true, im.objects.Load()}
			}
			return out, nil
		})
}

// maximumDiscarded is how much of a refused import is still read.
const maximumDiscarded = 64 << 20

func (r *routes) importAll(ctx context.Context, in *importInput) (*struct{ Body importResult }, error) {
	kind := strings.ToLower(in.request.Header("Content-Type"))
	in.Merge = in.Merge || strings.HasPrefix(kind, passwdType)
	im := &importer{merge: in.Merge, dryRun: in.DryRun, moveUsers: in.MoveUsers, loginMethod: userdb.LoginMethod(in.LoginMethod), canceled: ctx.Err}
	im.roles = in.Roles
	_, err := r.db().Import(ctx, nil, func(tx *userdb.Tx) error {
		im.tx = tx
		r.importing.Store(im)
		defer r.importing.Store(nil)
		if err := im.read(in, kind); err != nil {
			return err
		}
		if in.DryRun {
			return errDryRun
		}
		return rest.Confirm(ctx, im.effects()...)
	})
	if err != nil && !errors.Is(err, errDryRun) {
		_, _ = io.CopyN(io.Discard, in, maximumDiscarded) // a client that is still sending would see a reset instead of the response
		return nil, r.problem(err)
	}
	result := importResult(im.result())
	r.Audit(ctx, slog.Bool("merge", in.Merge), slog.Bool("dry_run", in.DryRun), slog.String("content", auditText(result)))
	if !in.DryRun {
		r.Audit(ctx, im.usernames.attr())
	}
	return &struct{ Body importResult }{result}, r.problem(r.db().Applied(ctx))
}

// importer reads one file into a transaction.
type importer struct {
	tx                   *userdb.Tx
	merge                bool
	dryRun               bool
	moveUsers            bool
	loginMethod          userdb.LoginMethod // replaces that of every user, unless it is ""
	roles                []string           // are added to every user
	usernames            nameList
	summary              userdb.ImportSummary
	unpermitted          int   // the number of added users without permissions of their own
	restricted, narrowed int64 // the users for whom restrictsLogin and losesPermissions hold
	canceled             func() error
	objects              atomic.Int64
}

// read accepts UTF-8, and UTF-16 with a byte order mark.
func (im *importer) read(file io.Reader, mediaType string) error {
	read := im.readJSONLines
	if strings.HasPrefix(mediaType, csvType) {
		read = im.readCSV
	} else if strings.HasPrefix(mediaType, passwdType) {
		read = im.readPasswords
	}
	if err := read(bufio.NewReaderSize(textfile.NewReader(file), 64<<10)); err != nil {
		return fmt.Errorf("nothing was imported: %w", err)
	}
	return nil
}

// readPasswords imports a password file as the JSON Lines that "linnet users import" converts it to.
func (im *importer) readPasswords(body *bufio.Reader) error {
	text, err := io.ReadAll(http.MaxBytesReader(nil, io.NopCloser(body), passwdfile.MaximumSize))
	if err == nil {
		text, err = textfile.Decode("password file", text)
	}
	if err != nil {
		return err
	}
	n, err := passwdfile.Parse(text, func(_ int, username, encoded string) error {
		u := userdb.UserOfPasswordFile(username, encoded)
		if u.PasswordHash == "" {
			return errors.New("the password hash is empty")
		}
		line, _ := json.Marshal(entryOf(u)) // it has only strings and a boolean
		return im.readLine(line)
	})
	if err != nil {
		return fmt.Errorf("line %d: %w", n, err)
	}
	return nil
}

func (im *importer) put(e *entry) error {
	if err := im.canceled(); err != nil {
		return err
	}
	im.objects.Add(1)
	if e.User != nil && e.User.Password != "" {
		if err := im.hash(e.User); err != nil {
			return err
		}
	}
	return e.write(func(o userdb.Object) error {
		if u, ok := o.(*userdb.User); ok {
			u.LoginMethod = cmp.Or(im.loginMethod, u.LoginMethod)
			for _, role := range im.roles {
				setRole(u, role, true)
			}
			im.usernames.add(u.Name)
			if err := im.summarize(u); err != nil {
				return err
			}
		}
		return im.tx.PutOnce(o)
	})
}

// hash replaces a user's password with its hash. A dry run only compares it with the stored one.
func (im *importer) hash(a *account) error {
	current := ""
	if stored, err := im.tx.User(a.Name); err == nil { // the write reports a failed store
		current = stored.PasswordHash
	}
	if !im.dryRun || a.PasswordHash != "" {
		return a.hash(current)
	}
	a.PasswordHash = unusableHash
	if userdb.Matches(a.Password, current) {
		a.PasswordHash = current
	}
	a.Password = ""
	return nil
}
