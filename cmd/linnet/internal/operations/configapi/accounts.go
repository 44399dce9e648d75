package configapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

var errNoAccount = errors.New("no account has this name")

var errBuiltInAccount = fmt.Errorf("%w, because admin is built in; its password is in the file admin-secret in the data directory. "+
	"For a login with a password of your choice, run linnet accounts add NAME --scope admin", errNoAccount)

func (a *api) registerAccounts() {
	const path = "/config/accounts"
	h, add := a.host, a.change("addAccount", http.MethodPost, path, "Add a dashboard account")
	add.DefaultStatus = http.StatusCreated
	huma.Register(h.API, h.Describe("listAccounts", http.MethodGet, path, "List the dashboard accounts"), a.listAccounts)
	huma.Register(h.API, add, a.addAccount)
	huma.Register(h.API, h.Asking(a.change("changeAccount", http.MethodPatch, path+"/{name}", "Change an account's password or scopes")), a.changeAccount)
	huma.Register(h.API, h.Asking(a.change("removeAccount", http.MethodDelete, path+"/{name}", "Remove an account, end its sessions and revoke its API keys")), a.removeAccount)
}

type accountList struct {
	Accounts []apitypes.Account `json:"accounts" nullable:"false" doc:"The entries of admin.users."`
}

func (a *api) listAccounts(context.Context, *struct{}) (*body[accountList], error) {
	cfg, all := a.Current(), []apitypes.Account{}
	for i := range cfg.Admin.Users {
		u := &cfg.Admin.Users[i]
		all = append(all, apitypes.Account{Name: u.Name, Scopes: scopesOf(u), Tenant: u.Tenant, Loopback: u.Loopback, Source: config.AccountList.Source(cfg, i)})
	}
	return &body[accountList]{accountList{all}}, nil
}

func scopesOf(u *config.AdminUser) []string {
	if len(u.Scopes) == 0 {
		return []string{string(apitypes.ScopeAdmin)}
	}
	return u.Scopes
}

// newAccount has no schema constraints on the password, because a violation would echo it.
type newAccount struct {
	Name     string   `json:"name" minLength:"1" maxLength:"100"`
	Password string   `json:"password" doc:"At least 8 characters. Only its Argon2id hash is saved."`
	Scopes   []string `json:"scopes" minItems:"1" maxItems:"5" enum:"metrics,inspect,read,publish,admin" nullable:"false"`
	Tenant   *string  `json:"tenant,omitempty" minLength:"1" maxLength:"256" nullable:"false" doc:"Confines the account to this tenant, which must exist."`
}

func (a *api) addAccount(ctx context.Context, in *body[newAccount]) (*struct{}, error) {
	u := config.AdminUser{Name: in.Body.Name, Scopes: in.Body.Scopes}
	a.host.Audit(ctx, slog.String("name", u.Name), slog.Any("scopes", u.Scopes))
	if strings.Trim(u.Name, ".") == "" || strings.TrimSpace(u.Name) != u.Name || strings.ContainsFunc(u.Name, func(r rune) bool { return r == '/' || !unicode.IsPrint(r) }) {
		return nil, huma.Error422UnprocessableEntity("name: use printable characters, without slashes or surrounding spaces, and not only dots")
	}
	if u.Name == rest.AdminUser {
		return nil, huma.Error409Conflict("the account admin is built in; choose another name")
	}
	if in.Body.Tenant != nil {
		u.Tenant = *in.Body.Tenant
		a.host.Audit(ctx, slog.String("tenant", u.Tenant))
		if a.tenants == nil || a.tenants.Get(u.Tenant) == nil {
			return nil, huma.Error404NotFound(fmt.Sprintf("the tenant %q does not exist; create it first", u.Tenant))
		}
	}
	_, err := a.Edit(nil, func(cfg *config.Config) ([]config.StoredChange, error) {
		if slices.Contains(config.AccountList.Names(cfg), u.Name) {
			return nil, fmt.Errorf("the account %q already exists", u.Name)
		}
		if err := checkOwner(cfg, u.Name); err != nil {
			return nil, err
		}
		if err := a.host.CheckNewAccount(u.Name, u.Tenant); err != nil {
			return nil, err
		}
		err := setPassword(&u, in.Body.Password)
		return []config.StoredChange{u.Change()}, err
	})
	return nil, problem(err)
}

// checkOwner fails for an account that the configuration file defines, which the API can only delete.
func checkOwner(cfg *config.Config, name string) error {
	if place, belongsToAPI := cfg.AccountDefinedAt(name); place != "" && !belongsToAPI {
		return fmt.Errorf("the account %q is defined in %s, which the broker never changes; edit it there, or add an account with another name", name, place)
	}
	return nil
}

const maxPasswordLength = 1024

// setPassword is called within Edit, so that only one hash at a time takes memory.
func setPassword(u *config.AdminUser, password string) error {
	if len(password) > maxPasswordLength || password == "" || len(password) < config.MinPasswordLength && !u.Loopback {
		return invalid(fmt.Errorf("password: use %d to %d characters", config.MinPasswordLength, maxPasswordLength))
	}
	hash, err := passwd.Hash(passwd.Argon2id, []byte(password))
	u.Password, u.PasswordHash = config.Secret{}, config.NewSecret(hash)
	return err
}

type accountUpdate struct {
	Password *string  `json:"password,omitempty" nullable:"false" doc:"Omit to keep the password."`
	Scopes   []string `json:"scopes,omitempty" minItems:"1" maxItems:"5" enum:"metrics,inspect,read,publish,admin" nullable:"false" doc:"Omit to keep the scopes. Without admin, the account's API keys are revoked."`
}

type changeAccountInput struct {
	Name string `path:"name"`
	Body accountUpdate
}

func (a *api) changeAccount(ctx context.Context, in *changeAccountInput) (*apitypes.Warnings, error) {
	if in.Body.Password == nil && in.Body.Scopes == nil {
		return nil, huma.Error422UnprocessableEntity("set password, scopes or both")
	}
	var revoked, blocked []string
	err := a.editAccount(ctx, in.Name, func(u *config.AdminUser) (_ config.StoredChange, err error) {
		blocked = a.host.AccountWarnings(u.Name, u.Tenant)
		if in.Body.Scopes != nil {
			u.Scopes = in.Body.Scopes
			if !slices.Contains(u.Scopes, string(apitypes.ScopeAdmin)) {
				revoked = a.revocations(u.Name)
				if err := rest.Confirm(ctx, rest.KeyRevocations(a.host.KeysOf(u.Name))); err != nil {
					return config.StoredChange{}, err
				}
			}
		}
		a.host.Audit(ctx, slog.Any("scopes", scopesOf(u)), slog.Bool("new_password", in.Body.Password != nil))
		if in.Body.Password != nil {
			err = setPassword(u, *in.Body.Password)
		} else if plain := u.Password.Inline(); plain != "" { // a password is never copied in clear text
			if err = a.host.CheckPassword(u.Name, u.Tenant); err == nil { // its hash would pass for a new password
				err = setPassword(u, plain)
			}
		}
		return u.Change(), err
	})
	if err != nil {
		return nil, err
	}
	return rest.Warn(append(blocked, revoked...)), nil
}

// revocations returns a warning for each API key of an account that is about to lose them.
func (a *api) revocations(account string) (warnings []string) {
	for _, key := range a.host.KeysOf(account) {
		warnings = append(warnings, fmt.Sprintf("the API key %s (%s) was revoked", key.ID, key.Name))
	}
	return warnings
}

type removeAccountInput struct {
	Name   string `path:"name"`
	KeysTo string `query:"keys_to" doc:"The account that gets the API keys, or admin. Otherwise they are revoked, and the warnings list them."`
}

func (a *api) removeAccount(ctx context.Context, in *removeAccountInput) (*apitypes.Warnings, error) {
	var revoked []string
	err := a.editAccount(ctx, in.Name, func(u *config.AdminUser) (config.StoredChange, error) {
		effects := []apitypes.Effect{apitypes.AccountDeleted.Of(u.Name)}
		if in.KeysTo == "" {
			effects = append(effects, rest.KeyRevocations(a.host.KeysOf(u.Name)))
		}
		if err := rest.Confirm(ctx, effects...); err != nil {
			return config.StoredChange{}, err
		}
		if in.KeysTo != "" {
			a.host.Audit(ctx, slog.String("keys_to", in.KeysTo))
			if err := a.host.HandOverKeys(u.Name, in.KeysTo); err != nil {
				return config.StoredChange{}, err
			}
		}
		revoked = a.revocations(u.Name)
		return config.StoredChange{Key: string(config.AccountList), Name: u.Name, Deleted: true}, nil
	})
	if err != nil {
		return nil, err
	}
	return rest.Warn(revoked), nil
}

// editAccount saves the change that edit derives from a copy of an account.
func (a *api) editAccount(ctx context.Context, name string, edit func(*config.AdminUser) (config.StoredChange, error)) error {
	_, err := a.Edit(nil, func(cfg *config.Config) ([]config.StoredChange, error) {
		i := slices.Index(config.AccountList.Names(cfg), name)
		if i < 0 && name == rest.AdminUser {
			return nil, errBuiltInAccount
		}
		if i < 0 {
			return nil, errNoAccount
		}
		u := cfg.Admin.Users[i]
		a.host.Audit(ctx, slog.String("name", name), slog.Any("previous_scopes", scopesOf(&u)))
		change, err := edit(&u)
		if err == nil && !change.Deleted {
			err = checkOwner(cfg, name)
		}
		return []config.StoredChange{change}, err
	})
	return problem(err)
}
