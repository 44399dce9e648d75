package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/compat"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// Retiring a device locks out no other known client unless the caller asks for that, and warns if the device can connect again. The
// login goes first and the list entry last, so that the device cannot start a new session, and a failed request can be repeated.

// namedSharers is how many other clients of a user a warning names.
const namedSharers = 5

type retireInput struct {
	ClientInput
	Body apitypes.Retirement
}

type retireOutput struct {
	apitypes.Warnings
	RetainedDeleted int `header:"Linnet-Retained-Deleted" doc:"The number of deleted retained messages."`
}

func (api *clientAPI) retireOperations(a huma.API) {
	const path = "/clients/{client_id}/retirement"
	failures := []int{http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable}
	register(a, operation{
		id: "planRetirement", method: http.MethodGet, path: path, scope: apitypes.ScopeAdmin, tag: "clients",
		summary: "Show what retiring a device can remove", errors: failures,
	}, func(ctx context.Context, in *ClientInput) (*body[apitypes.RetirementPlan], error) {
		plan, err := api.planRetirement(ctx, in.ClientID)
		return respond(plan), err
	})
	register(a, operation{
		id: "retireClient", method: http.MethodPost, path: path, scope: apitypes.ScopeAdmin, tag: "clients", asks: true,
		summary: "Retire a device", errors: failures,
		description: "Deletes its session and list entry, and optionally its user, certificates and retained messages. Returns 409 if the request does not match the current plan.",
	}, api.retire)
}

func (api *clientAPI) planRetirement(ctx context.Context, id string) (plan apitypes.RetirementPlan, err error) {
	c, ok := api.viewByID(ctx, id)
	if !ok {
		return plan, problemOf(mqtt.ErrNoSession)
	}
	if strings.HasPrefix(id, mqtt.CollectorPrefix) {
		return plan, huma.Error409Conflict("this session belongs to the broker; delete its bridge, rule or consumer group instead")
	}
	keep := []string{apitypes.UserKeep}
	plan.Session, plan.Queued = !c.SessionEnded, c.Queued+c.Inflight
	if c.Username == "" || c.OnlyRefused {
		plan.UserActions = keep
		return plan, nil
	}
	plan.Username = c.Username
	if p := api.principal.of(id); p != nil {
		plan.CertificateInUse = p.CertificateSerial
	}
	err = api.checkSharing(ctx, &plan, id)
	if err == nil && api.users != nil {
		tenant, _ := mqtt.SplitClientID(id)
		err = api.users.Plan(&plan, tenant)
	}
	if plan.Shared {
		plan.UserActions = slices.Concat(keep, plan.UserActions)
	} else {
		plan.UserActions = slices.Concat(plan.UserActions, keep)
	}
	return plan, problemOf(err)
}

// checkSharing adds to a plan whether other clients than the one with an ID have its user.
func (api *clientAPI) checkSharing(ctx context.Context, plan *apitypes.RetirementPlan, id string) error {
	page, err := api.scans.Sessions(ctx, mqtt.SessionQuery{Username: plan.Username, Order: mqtt.SessionsByClientID, Limit: namedSharers + 2})
	if err != nil {
		return err
	}
	others := api.recorder.ClientsOf(plan.Username)
	for i := range page.Sessions { // a session can outlast its entry
		others[page.Sessions[i].ClientID] = true
	}
	maps.DeleteFunc(others, func(other string, _ bool) bool {
		return other == id || strings.HasPrefix(other, recorder.TestClientPrefix)
	})
	var names []string
	for _, other := range slices.Sorted(maps.Keys(others))[:min(len(others), namedSharers)] {
		names = append(names, fmt.Sprintf("%.100q", other))
	}
	if len(others) > namedSharers {
		names = append(names, "and more")
	}
	if len(names) > 0 {
		plan.Shared = true
		plan.Warnings = append(plan.Warnings, "other clients share this user, so deleting or disabling it locks them out too: "+strings.Join(names, ", "))
	}
	return nil
}

// checkRetirement returns an error unless a plan allows a request.
func checkRetirement(r *apitypes.Retirement, plan *apitypes.RetirementPlan) error {
	switch {
	case r.Username != plan.Username:
		return fmt.Errorf("the client's username is %.200q", plan.Username)
	case !slices.Contains(plan.UserActions, r.User):
		return fmt.Errorf("the broker cannot %s this client's user; choose %s", r.User, strings.Join(plan.UserActions, " or "))
	case plan.Shared && r.User != apitypes.UserKeep && !r.LockOutOthers:
		return errors.New("other clients share the user; keep it, or set lock_out_others")
	}
	for _, serial := range r.Revoke {
		if !slices.Contains(plan.Certificates, serial) {
			return fmt.Errorf("the user has no certificate %.100q", serial)
		}
	}
	return nil
}

func (api *clientAPI) retire(ctx context.Context, in *retireInput) (*retireOutput, error) {
	r := &in.Body
	addAudit(ctx, slog.String("client_id", in.ClientID))
	plan, err := api.planRetirement(ctx, in.ClientID)
	if err != nil {
		return nil, err
	}
	if err := checkRetirement(r, &plan); err != nil {
		return nil, huma.Error409Conflict("nothing was changed: " + err.Error())
	}
	if r.Ban && api.bans == nil {
		return nil, huma.Error409Conflict("nothing was changed: " + compat.ErrNoBans.Error())
	}
	if r.User != apitypes.UserKeep {
		r.Revoke = plan.Certificates
	}
	retained := retainedSelection{server: api.server, evenIfReplaced: true} // as by the device's Will
	if r.Retained != "" {
		if err := retained.addAll(ctx, r.Retained); err != nil {
			return nil, problemOf(err)
		}
	}
	if err := confirmComputed(ctx, func() ([]apitypes.Effect, error) { return api.retirementEffects(ctx, in, &retained) }); err != nil {
		return nil, err
	}
	addAudit(ctx, slog.String("username", r.Username), slog.String("user_action", r.User), slog.String("revoked", strings.Join(r.Revoke, ",")))
	warnings, err := api.removeLogin(ctx, in)
	if err != nil {
		return nil, problemOf(err)
	}
	err = api.server.DeleteSession(in.ClientID)
	if err != nil && !errors.Is(err, mqtt.ErrNoSession) {
		return nil, problemOf(fmt.Errorf("cannot delete the session, so retire the device again: %w", err))
	}
	out := &retireOutput{Warnings: *Warn(warnings)}
	out.RetainedDeleted, err = retained.clear(ctx)
	if r.Retained != "" {
		addAudit(ctx, slog.String("filter", r.Retained), slog.Int("deleted", out.RetainedDeleted))
	}
	for _, forget := range api.onRetired {
		err = cmp.Or(err, forget(ctx, in.ClientID))
	}
	if err != nil {
		return nil, problemOf(fmt.Errorf("retire the device again: %w", err))
	}
	api.recorder.ForgetDevice(in.ClientID)
	return out, nil
}

// removeLogin applies the ban and what a retirement specifies for the user.
func (api *clientAPI) removeLogin(ctx context.Context, in *retireInput) (warnings []string, err error) {
	r, removesUser := &in.Body, in.Body.User != apitypes.UserKeep
	if r.Ban {
		addAudit(ctx, slog.Bool("ban", true))
		if err := api.bans.Add(apitypes.Ban{ClientID: in.ClientID, Reason: "retired"}); err != nil {
			return nil, err
		}
	}
	if removesUser || len(r.Revoke) > 0 {
		if warnings, err = api.users.Retire(ctx, r); err != nil {
			return nil, err
		}
	}
	if removesUser {
		api.recorder.SetUserRemoved(r.Username, true)
	} else if !r.Ban {
		warnings = append(warnings, "no user was removed, so the device can connect again if it has valid credentials or needs none, unless its client ID is banned")
	}
	return warnings, nil
}

func (api *clientAPI) retirementEffects(ctx context.Context, in *retireInput, retained *retainedSelection) (effects []apitypes.Effect, err error) {
	r := &in.Body
	effects = api.sessionEffects(ctx, in.ClientID)
	switch r.User {
	case apitypes.UserDelete:
		ofUser, err := userDeletionEffects(ctx, api.server, r.Username, in.ClientID)
		if err != nil {
			return nil, err
		}
		effects = append(ofUser, effects[:min(1, len(effects))]...) // the user's queues and connections include the session's
	case apitypes.UserDisable:
		effects = slices.DeleteFunc(effects, func(e apitypes.Effect) bool { return e.Code == apitypes.ClientsDisconnected })
		effects = append(effects, apitypes.UserDisabled.Of(r.Username), userDisconnections(api.server, r.Username))
	}
	if r.Ban {
		effects = append(effects, apitypes.ClientBanned.Of(in.ClientID))
	}
	if r.Retained != "" && len(retained.topics) == 0 {
		effects = append(effects, apitypes.NoRetainedMatch.Of(r.Retained))
	}
	revoked := apitypes.CertificatesRevoked.Counting(int64(len(r.Revoke)), r.Username)
	return append(effects, retained.effect(r.Retained), revoked, apitypes.ClientForgotten.Of(in.ClientID)), nil
}

// DeviceUsers manages the users of devices that are being retired.
type DeviceUsers interface {
	// Plan adds the certificates, warnings and actions for plan.Username, except for keeping it. tenant is that of the device.
	Plan(plan *apitypes.RetirementPlan, tenant string) error
	// Retire applies one of those actions, and returns when it is in effect.
	Retire(ctx context.Context, r *apitypes.Retirement) (warnings []string, err error)
}
