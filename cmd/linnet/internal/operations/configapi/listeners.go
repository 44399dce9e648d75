package configapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

var errNoListener = errors.New("no listener has this ID; see linnet listeners")

func (a *api) registerListeners() {
	const path = "/config/listeners"
	asking := func(id, method, path, summary string) huma.Operation {
		return a.host.Asking(a.change(id, method, path, summary))
	}
	h, add := a.host, asking("addListener", http.MethodPost, path, "Add a listener")
	add.DefaultStatus = http.StatusCreated
	huma.Register(h.API, h.Describe("listConfigListeners", http.MethodGet, path, "List the listeners with their settings"), a.listListeners)
	huma.Register(h.API, add, a.addListener)
	huma.Register(h.API, asking("changeListener", http.MethodPatch, path+"/{id}", "Change a listener"), a.changeListener)
	huma.Register(h.API, asking("removeListener", http.MethodDelete, path+"/{id}", "Remove a listener"), a.removeListener)
}

func (a *api) listenerViews() []apitypes.ConfigListener {
	cfg, clients := a.Current(), map[string]int{}
	for cl := range a.server.Clients() {
		clients[cl.Listener()]++
	}
	all := make([]apitypes.ConfigListener, len(cfg.Listeners))
	for i := range all {
		all[i] = cfg.ListenerView(i)
		all[i].Clients, all[i].Hosts = clients[all[i].ID], a.Hosts(&cfg.Listeners[i])
		for _, bound := range a.server.Listeners() {
			if bound.ID() == all[i].ID {
				all[i].Address, all[i].Open = bound.Address(), true
			}
		}
	}
	return all
}

func (a *api) listListeners(context.Context, *struct{}) (*body[apitypes.ConfigListenerList], error) {
	return &body[apitypes.ConfigListenerList]{apitypes.ConfigListenerList{Listeners: a.listenerViews()}}, nil
}

// listenerSettings has no schema constraints on the values, because a violation would echo a private key.
type listenerSettings struct {
	Settings map[string]string `json:"settings" minProperties:"1" maxProperties:"100" doc:"Values by key, such as address or tls.verify_client. Commas separate the items of a list, and an empty value removes a setting."`
}

type newListener struct {
	ID       string            `json:"id"`
	Settings map[string]string `json:"settings" maxProperties:"100" doc:"As for PATCH. A TLS listener gets tls.internal_ca, and accepts device certificates unless it is for WebSocket."`
}

type addListenerInput struct {
	Confirmation
	Body newListener
}

func (a *api) addListener(ctx context.Context, in *addListenerInput) (*warned[apitypes.ConfigListener], error) {
	return a.editListener(ctx, in.Body.ID, in.Confirmation, func(cfg *config.Config, l *config.Listener) (config.StoredChange, error) {
		if l != nil {
			return config.StoredChange{}, fmt.Errorf("the listener %q already exists; change it, or choose another name", l.ID)
		}
		s, err := cfg.NewListenerChange(in.Body.ID, in.Body.Settings)
		return s, invalidIf(err)
	})
}

type listenerInput struct {
	Confirmation
	ID string `path:"id"`
}

type changeListenerInput struct {
	Confirmation
	ID   string `path:"id"`
	Body listenerSettings
}

func (a *api) changeListener(ctx context.Context, in *changeListenerInput) (*warned[apitypes.ConfigListener], error) {
	return a.editListener(ctx, in.ID, in.Confirmation, func(cfg *config.Config, l *config.Listener) (config.StoredChange, error) {
		if l == nil {
			return config.StoredChange{}, errNoListener
		}
		s, err := cfg.ListenerChange(l, in.Body.Settings)
		return s, invalidIf(err)
	})
}

func (a *api) removeListener(ctx context.Context, in *listenerInput) (*struct{}, error) {
	_, err := a.editListener(ctx, in.ID, in.Confirmation, func(_ *config.Config, l *config.Listener) (config.StoredChange, error) {
		if l == nil {
			return config.StoredChange{}, errNoListener
		}
		return config.StoredChange{Key: string(config.ListenerList), Name: l.ID, Deleted: true}, nil
	})
	return nil, err
}

// editListener saves the change that edit derives from a listener, which is nil if there is none with the ID.
func (a *api) editListener(ctx context.Context, id string, c Confirmation, edit func(*config.Config, *config.Listener) (config.StoredChange, error)) (*warned[apitypes.ConfigListener], error) {
	done, err := a.Edit(c.confirmer(ctx, apitypes.ClientsDisconnected), func(cfg *config.Config) ([]config.StoredChange, error) {
		s, err := edit(cfg, cfg.Listener(id))
		if err != nil {
			return nil, err
		}
		a.host.Audit(ctx, slog.String("listener", id), slog.String("after", s.Masked()))
		if next, err := cfg.Edit(time.Now(), s); err == nil && next.Validate() == nil { // the editor reports those errors
			if err := cfg.CheckListenersApply(next); err != nil {
				return nil, err
			}
		}
		return []config.StoredChange{s}, nil
	})
	if err != nil {
		return nil, problem(err)
	}
	out, all := &warned[apitypes.ConfigListener]{Warnings: *rest.Warn(done.Warnings)}, a.listenerViews()
	if i := slices.IndexFunc(all, func(l apitypes.ConfigListener) bool { return l.ID == id }); i >= 0 {
		out.Body = all[i]
	}
	return out, nil
}

func invalidIf(err error) error {
	if err == nil {
		return nil
	}
	return invalid(err)
}
