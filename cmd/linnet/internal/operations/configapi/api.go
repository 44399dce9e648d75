// Package configapi implements the management API's operations for settings, forms, dashboard accounts and stored changes.
// It decides what the API accepts and shows. Package serve saves and applies the changes.
package configapi

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Editor reads and changes the configuration of a running broker.
type Editor struct {
	// Current returns the configuration in effect.
	Current func() *config.Config
	// LogLevel is the level in effect, which may be a temporary one.
	LogLevel slog.Leveler
	// Edit saves and applies the changes that derive returns, unless confirm refuses them. That may be nil. No other change happens in between.
	Edit func(confirm Confirmer, derive func(*config.Config) ([]config.StoredChange, error)) (apitypes.Reloaded, error)
	// Hosts returns the names and addresses that a listener's certificates are valid for.
	Hosts func(*config.Listener) []string
	// InternalChain returns a listener's certificate and the broker's CA that has signed it, or nil.
	InternalChain func(listener string) []*x509.Certificate
	// Reset discards the stored changes with the given IDs, or all of them.
	Reset func(ctx context.Context, ids []string, confirm Confirmer) (removed []string, done apitypes.Reloaded, err error)
}

type api struct {
	Editor
	host    rest.Host
	server  *mqtt.Server
	tenants *mqtt.Tenants // nil if they are disabled
}

// Manage adds the operations to the API's options. All of them require an operator with the admin scope.
func (e Editor) Manage(o *rest.Options) {
	o.AddRoutes("configuration", func(h rest.Host) {
		a := &api{e, h, o.Server, o.Server.Tenants()}
		huma.Register(h.API, h.Describe("listSettings", http.MethodGet, "/config/settings", "List the settings in effect and their sources"), a.listSettings)
		patch := a.change("changeSettings", http.MethodPatch, "/config/settings", "Change settings")
		patch.Errors = append(patch.Errors, http.StatusPreconditionFailed)
		huma.Register(h.API, h.Asking(patch), a.changeSettings)
		huma.Register(h.API, h.Describe("listStoredChanges", http.MethodGet, "/config/changes", "List and export the stored changes"), a.listChanges)
		reset := a.change("resetStoredChanges", http.MethodPost, "/config/changes/reset", "Discard stored changes")
		huma.Register(h.API, h.Asking(reset), a.reset)
		huma.Register(h.API, h.Describe("listEndpoints", http.MethodGet, "/config/endpoints", "List what devices need in order to connect"), a.listEndpoints)
		a.registerForms()
		a.registerAccounts()
		a.registerListeners()
	})
}

// change describes an operation that changes the configuration.
func (a *api) change(id, method, path, summary string) huma.Operation {
	op := a.host.Describe(id, method, path, summary)
	op.Errors = append(op.Errors, http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable)
	if method != http.MethodDelete {
		op.Errors = append(op.Errors, http.StatusBadRequest, http.StatusUnsupportedMediaType)
	}
	return op
}

type body[T any] struct{ Body T }

// warned is a response with warnings.
type warned[T any] struct {
	apitypes.Warnings
	Body T
}

var errChangedMeanwhile = errors.New("someone else has changed this setting; try again")

func problem(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, config.ErrNoStoredChange), errors.Is(err, errNoAccount), errors.Is(err, errNoListener):
		return huma.Error404NotFound(err.Error())
	case errors.Is(err, rest.ErrNotReplicated):
		return huma.Error503ServiceUnavailable(err.Error())
	case errors.Is(err, errChangedMeanwhile):
		return huma.Error412PreconditionFailed(err.Error())
	case errors.As(err, new(*rest.Unconfirmed)):
		return err
	case errors.Is(err, rest.ErrBadEntry):
		return rest.Invalid(err)
	}
	return huma.Error409Conflict(err.Error())
}

func invalid(err error) error { return fmt.Errorf("%w: %w", rest.ErrBadEntry, err) }

func (a *api) listSettings(context.Context, *struct{}) (*body[apitypes.SettingList], error) {
	cfg := a.Current().WithLogLevel(a.LogLevel.Level())
	return &body[apitypes.SettingList]{apitypes.SettingList{Settings: cfg.Settings(), RuntimeChanges: cfg.RuntimeChanges}}, nil
}

type settingValues struct {
	Settings map[string]string `json:"settings" minProperties:"1" maxProperties:"200" doc:"New values by key, which are applied together. Separate the items of a list with commas, or write it as [a, b]."`
	Expected map[string]string `json:"expected,omitempty" maxProperties:"200" doc:"Values by key, as they were listed. If one has changed since, nothing is applied, and the status is 412."`
}

type settingsInput struct {
	Confirmation
	Body settingValues
}

func (a *api) changeSettings(ctx context.Context, in *settingsInput) (*body[apitypes.Reloaded], error) {
	if err := config.CheckEditableSettings(in.Body.Settings); err != nil {
		return nil, problem(invalid(err))
	}
	edits, err := config.SettingChanges(in.Body.Settings)
	if err != nil {
		return nil, problem(invalid(err))
	}
	in.Disconnect = in.Disconnect || !slices.ContainsFunc(slices.Collect(maps.Keys(in.Body.Settings)), config.CanDisconnect)
	done, err := a.Edit(in.confirmer(ctx, apitypes.ClientsDisconnected), func(cfg *config.Config) ([]config.StoredChange, error) {
		values := cfg.WithLogLevel(a.LogLevel.Level()).Values()
		for key, want := range in.Body.Expected {
			if values[key] != want {
				return nil, fmt.Errorf("%s: %w", key, errChangedMeanwhile)
			}
		}
		var before, after []byte
		for _, s := range edits {
			before, after = fmt.Appendf(before, "%s: %s\n", s.Key, values[s.Key]), fmt.Appendf(after, "%s: %s\n", s.Key, s.Masked())
		}
		a.host.Audit(ctx, slog.String("before", string(before)), slog.String("after", string(after)))
		return edits, nil
	})
	return &body[apitypes.Reloaded]{done}, problem(err)
}

func (a *api) listChanges(context.Context, *struct{}) (*body[apitypes.StoredChangeList], error) {
	cfg := a.Current()
	text, err := cfg.Stored().Export(false)
	list := apitypes.StoredChangeList{Changes: []apitypes.StoredChange{}, YAML: text}
	for _, s := range cfg.StoredStatus() {
		list.Changes = append(list.Changes, s.View())
	}
	return &body[apitypes.StoredChangeList]{list}, problem(err)
}

type resetRequest struct {
	IDs []string `json:"ids,omitempty" maxItems:"1000" nullable:"false" doc:"IDs of changes, or keys of lists or sections."`
	All bool     `json:"all,omitempty" doc:"Discard all stored changes."`
}

type resetInput struct {
	Confirmation
	Body resetRequest
}

func (a *api) reset(ctx context.Context, in *resetInput) (*warned[apitypes.ResetResult], error) {
	if in.Body.All == (len(in.Body.IDs) > 0) {
		return nil, huma.Error422UnprocessableEntity("set either ids or all")
	}
	before := a.Current()
	always := []apitypes.EffectCode{apitypes.ClientsDisconnected, apitypes.AuthenticationOff}
	if rest.AsksAboutLockouts(ctx) {
		always = append(always, apitypes.EntriesDeleted)
	}
	removed, done, err := a.Reset(ctx, in.Body.IDs, in.confirmer(ctx, always...))
	a.host.Audit(ctx, discarded(before, removed)...)
	return &warned[apitypes.ResetResult]{*rest.Warn(done.Warnings), apitypes.ResetResult{Reset: append([]string{}, removed...), WaitingForRestart: done.WaitingForRestart}}, problem(err)
}

// discarded returns the audit record of a reset: the IDs of the changes, and the definitions from which they can be restored.
func discarded(before *config.Config, ids []string) []slog.Attr {
	attrs, definitions := []slog.Attr{slog.Any("changes", ids)}, before.Definitions()
	for _, id := range ids {
		if text := definitions[id]; text != "" {
			attrs = append(attrs, slog.String("before:"+id, text))
		}
	}
	return attrs
}
