package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

type backupInput struct {
	Body struct {
		Name string `json:"name" pattern:"^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$" doc:"Name of the backup, which must not exist yet. The server chooses the location."`
	}
}

func (api *nodeAPI) backupOperations(a huma.API) {
	register(a, operation{
		id: "backup", method: http.MethodPost, path: "/backup", scope: apitypes.ScopeAdmin, tag: "node",
		summary:     "Create and verify an online backup of the store",
		description: "The backup includes everything that was acknowledged before the request.",
		errors:      []int{http.StatusConflict, http.StatusNotImplemented, http.StatusServiceUnavailable},
	}, api.backup)
	api.archiveOperations(a)
}

func (api *nodeAPI) backup(ctx context.Context, in *backupInput) (*body[apitypes.Backup], error) {
	addAudit(ctx, slog.String("name", in.Body.Name))
	if api.options.Backup == nil {
		return nil, huma.Error501NotImplemented("this server has no persistent store to back up")
	}
	var made apitypes.Backup
	err := api.runBackup(context.WithoutCancel(ctx), func(ctx context.Context) (err error) { // it continues if the caller disconnects
		made, err = api.options.Backup(ctx, in.Body.Name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return respond(made), nil
}

// runBackup calls create with a context that is canceled when the Handler closes, and converts its error to a response.
func (api *nodeAPI) runBackup(ctx context.Context, create func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		select {
		case <-api.done:
			cancel()
		case <-ctx.Done():
		}
	})
	switch err := create(ctx); {
	case errors.Is(err, context.Canceled):
		return huma.Error503ServiceUnavailable("the server is shutting down; no backup was created")
	case err != nil:
		return huma.Error409Conflict(err.Error()) // for example, the name is taken
	}
	return nil
}
