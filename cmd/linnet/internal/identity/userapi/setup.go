package userapi

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Setup has the operations that turn the database on; pass its Register to rest.Options.AddRoutes.
type Setup struct {
	// AddFirstUser returns warnings about the consequences.
	AddFirstUser func(ctx context.Context, u *userdb.User) ([]string, error)
	Convert      func(ctx context.Context, dryRun bool) (apitypes.UserConversion, error)
}

type convertInput struct {
	DryRun bool `query:"dry_run" doc:"If true, the decisions are compared, but nothing changes."`
}

// Register adds the operations, which also work while the database is not enabled.
func (s Setup) Register(host rest.Host) {
	r := &routes{Host: host}
	op := r.operation("addFirstDatabaseUser", http.MethodPost, "/first-user", "Enable the user database, and add its first user")
	op.Description = "Only for a broker without authentication. Anonymous clients lose their access. If the user has no rules field, " +
		"roles or groups, and there is no ACL file, it gets a rule for the filter #."
	huma.Register(r.API, r.Asking(op), func(ctx context.Context, in *struct{ Body account }) (*apitypes.Warnings, error) {
		u, err := r.users().accept(ctx, r, &in.Body)
		if err != nil {
			return nil, r.problem(err)
		}
		warnings, err := s.AddFirstUser(ctx, u)
		return rest.Warn(warnings), r.setupProblem(err)
	})
	op = r.operation("convertToDatabase", http.MethodPost, "/convert", "Replace the password file and the ACL file with the user database")
	op.Description = "Imports both files and compares the decisions. If any differs, the response is 409 and nothing changes."
	huma.Register(r.API, op, func(ctx context.Context, in *convertInput) (*struct{ Body apitypes.UserConversion }, error) {
		done, err := s.Convert(ctx, in.DryRun)
		r.Audit(ctx, slog.Bool("dry_run", in.DryRun), slog.Int("users", done.Users))
		return &struct{ Body apitypes.UserConversion }{done}, r.setupProblem(err)
	})
}

// setupProblem converts an error to a response. Most are due to the broker's configuration, not to the request.
func (r *routes) setupProblem(err error) error {
	switch _, invalid := errors.AsType[*userdb.InvalidError](err); {
	case err == nil, invalid, errors.As(err, new(*rest.Unconfirmed)), errors.Is(err, mqtt.ErrStoreFull), errors.Is(err, mqtt.ErrStoreDown), errors.Is(err, mqtt.ErrServerClosed):
		return r.problem(err)
	case errors.Is(err, rest.ErrNotReplicated):
		return huma.Error503ServiceUnavailable(err.Error())
	}
	return huma.Error409Conflict(err.Error())
}

// Merge reads JSON Lines into an import. Existing objects keep the fields that the lines omit.
func Merge(ctx context.Context, tx *userdb.Tx, lines io.Reader) error {
	return (&importer{tx: tx, merge: true, canceled: ctx.Err}).read(lines, jsonLinesType)
}
