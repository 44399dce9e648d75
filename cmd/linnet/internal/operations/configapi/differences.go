package configapi

import (
	"context"
	"log/slog"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// DeployedFiles compares a running broker with its deployed files, and makes them its whole configuration.
type DeployedFiles struct {
	Current func() *config.Config
	Compare func(context.Context) (config.Drift, error)
	Reset   func(context.Context) (apitypes.Reloaded, error)
	// ResetEffects describes what Reset would do about the differences.
	ResetEffects func(context.Context, config.Drift) ([]apitypes.Effect, error)
	// AcceptOverridden forgets the run-time changes that the files have overridden, and returns their IDs.
	AcceptOverridden func() ([]string, error)
}

// Manage adds the operations to the API's options. All of them require an operator with the admin scope.
func (f DeployedFiles) Manage(o *rest.Options) {
	o.AddRoutes("configuration", func(h rest.Host) {
		describe := func(id, method, path, summary string) huma.Operation {
			op := h.Describe(id, method, "/config/differences"+path, summary)
			op.Errors = append(op.Errors, http.StatusConflict, http.StatusServiceUnavailable)
			return op
		}
		huma.Register(h.API, describe("listDifferences", http.MethodGet, "", "Compare the configuration in effect with this node's deployed files"),
			func(ctx context.Context, _ *struct{}) (*body[config.Drift], error) {
				d, err := f.Compare(ctx)
				return &body[config.Drift]{d}, problem(err)
			})
		reset := describe("resetToFiles", http.MethodPost, "/reset", "Discard all run-time changes, and apply this node's deployed files as they are")
		huma.Register(h.API, h.Asking(reset), func(ctx context.Context, _ *struct{}) (*body[apitypes.Reloaded], error) {
			done, err := f.reset(ctx, h)
			return &body[apitypes.Reloaded]{done}, problem(err)
		})
		huma.Register(h.API, describe("acceptOverridden", http.MethodPost, "/accept", "Forget the run-time changes that the files have overridden"),
			func(ctx context.Context, _ *struct{}) (*body[apitypes.ResetResult], error) {
				ids, err := f.AcceptOverridden()
				h.Audit(ctx, slog.Any("changes", ids))
				return &body[apitypes.ResetResult]{apitypes.ResetResult{Reset: append([]string{}, ids...)}}, problem(err)
			})
	})
}

func (f DeployedFiles) reset(ctx context.Context, h rest.Host) (done apitypes.Reloaded, err error) {
	d, err := f.Compare(ctx)
	if err == nil {
		h.Audit(ctx, discarded(f.Current(), config.DifferenceIDs(d.Differences))...)
	}
	if rest.Asks(ctx) {
		if err != nil {
			return done, err
		}
		effects, err := f.ResetEffects(ctx, d)
		if err != nil {
			return done, err
		}
		if err := rest.Confirm(ctx, effects...); err != nil {
			return done, err
		}
	}
	if done, err = f.Reset(ctx); err != nil {
		return done, err
	}
	if left, err := f.Compare(ctx); err == nil && slices.Contains(config.DifferenceIDs(left.Differences), config.DatabaseSetting) {
		done.Warnings = append(done.Warnings, "the user database stays enabled, because its users protect this broker; set "+config.DatabaseSetting+" in the file")
	}
	return done, nil
}
