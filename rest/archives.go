package rest

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

type archiveView struct {
	File    string `json:"file" doc:"The archive's path on the server."`
	Records int64  `json:"records"`
	Damaged int64  `json:"damaged" doc:"The number of records that are unreadable in both the store and the archive."`
}

func (api *nodeAPI) archives() Archives { return api.options.Archives }

func (api *nodeAPI) archiveOperations(a huma.API) {
	if api.archives() == nil {
		return
	}
	register(a, operation{
		id: "createArchive", method: http.MethodPost, path: "/backup/archive", scope: apitypes.ScopeAdmin, tag: "node",
		summary:     "Save an archive of the whole broker in the backup directory",
		description: "The archive contains the store, the configuration and the files that it names, API keys, bans and revocations.",
		errors:      []int{http.StatusConflict, http.StatusServiceUnavailable},
	}, api.createArchive)
	huma.Register(a, returningTar((&operation{
		id: "exportArchive", method: http.MethodPost, path: "/backup/export", scope: apitypes.ScopeAdmin, tag: "node",
		summary:     "Download a new archive of the whole broker",
		description: "The archive contains secrets, so this requires the admin secret, unless backups.admins_download_archives is set.",
		errors:      []int{http.StatusConflict, http.StatusServiceUnavailable},
	}).describe(a)), func(ctx context.Context, _ *struct{}) (*huma.StreamResponse, error) {
		if err := api.mayDownloadArchive(ctx); err != nil {
			return nil, err
		}
		return &huma.StreamResponse{Body: func(ctx huma.Context) { api.exportArchive(a, ctx) }}, nil
	})
}

// mayDownloadArchive keeps a key or an account from obtaining credentials that would outlast its revocation.
func (api *nodeAPI) mayDownloadArchive(ctx context.Context) error {
	secret := api.options.Secret
	if secret != "" && identityOf(ctx).proof == newPassword(secret).identity(AdminUser).proof || api.archives().AdminsMayDownload() {
		return nil
	}
	return huma.Error403Forbidden("an archive contains private keys and passwords, so downloading it requires the admin secret; " +
		"to allow all keys and accounts with the admin scope, set backups.admins_download_archives in the configuration file")
}

func (api *nodeAPI) createArchive(ctx context.Context, in *backupInput) (*body[archiveView], error) {
	addAudit(ctx, slog.String("name", in.Body.Name))
	var made archiveView
	err := api.runBackup(context.WithoutCancel(ctx), func(ctx context.Context) (err error) {
		made.File, made.Records, made.Damaged, err = api.archives().CreateArchive(ctx, in.Body.Name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return respond(made), nil
}

func (api *nodeAPI) exportArchive(a huma.API, ctx huma.Context) {
	w := newTarResponse(ctx, "linnet")
	err := api.runBackup(ctx.Context(), func(ctx context.Context) error { return api.archives().WriteArchive(ctx, w) })
	if problem, ok := errors.AsType[huma.StatusError](err); ok && !w.begun {
		err = huma.WriteErr(a, ctx, problem.GetStatus(), problem.Error())
	}
	api.abortDownload(w, err)
}

// downloadArchive sends a saved archive, and closes it.
func (api *nodeAPI) downloadArchive(ctx context.Context, name string, file io.ReadCloser) (*huma.StreamResponse, error) {
	if err := api.mayDownloadArchive(ctx); err != nil {
		_ = file.Close() // read-only, so the error does not matter
		return nil, err
	}
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		w := newTarResponse(ctx, name)
		_, err := io.Copy(w, file)
		api.abortDownload(w, errors.Join(err, file.Close()))
	}}, nil
}

// Archives makes backups of the whole broker. Unlike any other response of the management API, they contain secrets.
type Archives interface {
	// CreateArchive adds an archive to the backups that Options.Backups lists.
	CreateArchive(ctx context.Context, name string) (path string, records, damaged int64, err error)
	// OpenArchive opens such an archive. The error matches fs.ErrNotExist if no archive has the name.
	OpenArchive(name string) (io.ReadCloser, error)
	// WriteArchive writes a new archive to w. It writes nothing until the store has been copied and verified.
	WriteArchive(ctx context.Context, w io.Writer) error
	// AdminsMayDownload reports whether the admin scope is enough to download archives. Otherwise that takes the admin secret.
	AdminsMayDownload() bool
}
