package rest

import (
	"encoding/json"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

// keyHistory is an API whose accounts come and go, and what their keys are promised.
type keyHistory struct {
	t        *testing.T
	path     string
	handler  *Handler
	host     Host
	accounts map[string]bool // true for those with the scope admin
	keys     []*promisedKey
}

type promisedKey struct {
	token, creator, account string
	revoked                 bool
}

func (h *keyHistory) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *keyHistory) configured() (all []Account) {
	for name, isAdmin := range h.accounts {
		scope := apitypes.ScopeRead
		if isAdmin {
			scope = apitypes.ScopeAdmin
		}
		all = append(all, Account{Name: name, Password: testSecret, Scopes: []apitypes.Scope{scope}})
	}
	return all
}

func (h *keyHistory) restart(open func(string) (*Keys, error)) {
	if h.handler != nil {
		h.handler.Close()
	}
	keys, err := open(h.path)
	h.check(err)
	o := Options{Server: mqtt.New(nil), Logger: slog.New(slog.DiscardHandler), Secret: testSecret, Keys: keys, Accounts: h.configured()}
	o.AddRoutes("test", func(host Host) { h.host = host })
	h.handler, err = New(o)
	h.check(err)
	h.t.Cleanup(h.handler.Close)
}

// create adds a key as a user, or with a token as the password.
func (h *keyHistory) create(password, creator, account string) {
	r := httptest.NewRequestWithContext(h.t.Context(), http.MethodPost, "/api/v1/keys", strings.NewReader(`{"name":"k","scopes":["admin"]}`))
	r.SetBasicAuth(creator, password)
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	h.handler.ServeHTTP(w, r)
	var key newKey
	h.check(json.Unmarshal(w.Body.Bytes(), &key))
	h.keys = append(h.keys, &promisedKey{token: key.Token, creator: creator, account: account})
}

func (h *keyHistory) remove(name string) {
	delete(h.accounts, name)
	for _, key := range h.keys {
		key.revoked = key.revoked || key.account == name
	}
}

func (h *keyHistory) play(r *rand.Rand, event, name string) {
	switch event {
	case "add":
		h.accounts[name] = true
		h.check(h.handler.SetAccounts(h.configured()))
	case "remove":
		h.remove(name)
		h.check(h.handler.SetAccounts(h.configured()))
	case "demote":
		h.remove(name)
		h.accounts[name] = false
		h.check(h.handler.SetAccounts(h.configured()))
	case "remove while stopped":
		h.remove(name)
		h.restart(OpenKeys)
	case "restart":
		h.restart(OpenKeys)
	case "key of an account":
		if h.accounts[name] {
			h.create(testSecret, name, name)
		}
	case "key of a key":
		if parent := h.keys[r.IntN(len(h.keys))]; !parent.revoked {
			h.create(parent.token, parent.creator, parent.account)
		}
	case "hand over":
		to := []string{"ann", "bob", AdminUser}[r.IntN(3)]
		err := h.host.HandOverKeys(name, to)
		if valid := to == AdminUser || to != name && h.accounts[to]; (err == nil) != valid {
			h.t.Fatalf("from %s to %s: %v", name, to, err)
		}
		for _, key := range h.keys {
			if err == nil && key.account == name {
				key.account = to
			}
		}
	}
}

func newKeyHistory(t *testing.T) *keyHistory {
	h := &keyHistory{t: t, path: filepath.Join(t.TempDir(), "keys"), accounts: map[string]bool{"ann": true}}
	h.restart(OpenKeys)
	h.create(testSecret, AdminUser, AdminUser)
	return h
}

func (h *keyHistory) verify(history ...string) {
	h.t.Helper()
	for _, want := range h.keys {
		got, valid := h.handler.options.Keys.check(want.token)
		if valid == want.revoked || valid && got.Creator != want.creator {
			h.t.Fatalf("after %q: got %+v, valid %t; want %+v", history, got, valid, want)
		}
	}
}

// A key works exactly until the account that owns it is removed, or loses the scope admin.
func TestKeysEndWithTheirAccount(t *testing.T) {
	t.Parallel()
	events := []string{"add", "add", "remove", "demote", "remove while stopped", "restart", "key of an account", "key of an account", "key of a key", "hand over"}
	for _, seed := range need.Seeds(t, 3, 10, 100) {
		h, r := newKeyHistory(t), rand.New(rand.NewPCG(seed, 0))
		var history []string
		for range 50 {
			event, name := events[r.IntN(len(events))], []string{"ann", "bob"}[r.IntN(2)]
			history = append(history, event+" "+name)
			h.play(r, event, name)
			h.verify(history...)
		}
	}
}

func TestUnsavedRevocationBlocksNewAccounts(t *testing.T) {
	t.Parallel()
	h := newKeyHistory(t)
	h.create(testSecret, "ann", "ann")
	failure := errors.New("no quorum")
	h.handler.options.Keys.Share(func() error { return failure })
	h.play(nil, "remove", "ann")
	h.verify()
	if err := h.host.CheckNewAccount("ann", ""); !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
	failure = nil
	h.check(h.host.CheckNewAccount("ann", ""))
}

func TestFollowerRefusesOrphanedKeysWithoutWriting(t *testing.T) {
	t.Parallel()
	h := newKeyHistory(t)
	h.create(testSecret, "ann", "ann")
	h.remove("ann")
	h.restart(ReadKeys)
	h.verify()
	if text, err := os.ReadFile(h.path); !strings.Contains(string(text), `"account": "ann"`) {
		t.Errorf("got %s, %v", text, err)
	}
}
