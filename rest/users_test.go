package rest

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// memoryUsers is a password file without a file.
type memoryUsers struct {
	mu    sync.Mutex
	names []string
}

func (m *memoryUsers) List() (all []apitypes.User, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range m.names {
		all = append(all, apitypes.User{Username: name, Hash: "argon2id"})
	}
	return all, nil
}

func (m *memoryUsers) Set(name, _ string) (replaced bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if name == "a:b" {
		return false, errors.New("a username has no colon")
	}
	if slices.Contains(m.names, name) {
		return true, nil
	}
	m.names = append(m.names, name)
	return false, nil
}

func (m *memoryUsers) SetReadOnly(name, password string) (replaced bool, err error) {
	return m.Set(name, password)
}

func (m *memoryUsers) Delete(name string) (found bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	i := slices.Index(m.names, name)
	if i < 0 {
		return false, nil
	}
	m.names = slices.Delete(m.names, i, i+1)
	return true, nil
}

func TestUsers(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) { o.UserFile = &memoryUsers{} })
	for _, call := range []struct {
		method, path, body string
		status             int
		text               string
	}{
		{"PUT", "/api/v1/users/ann", `{"password":"x"}`, 204, ""},
		{"PUT", "/api/v1/users/a%3Ab", `{"password":"x"}`, 422, "no colon"},
		{"PUT", "/api/v1/users/bob", `{"password":""}`, 422, ""},
		{"PUT", "/api/v1/users/", `{"password":"x"}`, 404, ""},
		{"GET", "/api/v1/users", "", 200, `[{"username":"ann","hash":"argon2id"}]`},
		{"PUT", "/api/v1/users/anne/password", `{"password":"long enough"}`, 404, "no such user"},
		{"PUT", "/api/v1/users/ann/password", `{"password":"äöüäöüä"}`, 422, "at least 8 characters"},
		{"PUT", "/api/v1/users/ann/password", `{"password":"12345678"}`, 204, ""},
		{"POST", "/api/v1/users", `{"username":"ann","password":"long enough"}`, 409, "already exists"},
		{"POST", "/api/v1/users", `{"username":"a/b","password":"abc"}`, 422, "too short"},
		{"GET", "/api/v1/users/a%2Fb", "", 404, "no such user"},
		{"POST", "/api/v1/users", `{"username":"a/b","password":"long enough"}`, 204, ""},
		{"DELETE", "/api/v1/users/a%2Fb", "", 204, ""},
		{"DELETE", "/api/v1/users/bob", "", 404, "no such user"},
		{"DELETE", "/api/v1/users/ann", "", 204, ""},
		{"GET", "/api/v1/users", "", 200, `"users":[]`},
	} {
		if status, text := a.text(call.method, call.path, call.body); status != call.status || !strings.Contains(text, call.text) {
			t.Errorf("%s %s: %d %s, want %d %s", call.method, call.path, status, text, call.status, call.text)
		}
	}
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		path, body := "/api/v1/users/x", `{"password":"x"}`
		if method == "GET" {
			path, body = "/api/v1/users", ""
		}
		if status, text := newTestAPI(t).text(method, path, body); status != 501 {
			t.Errorf("%s without a file: %d %s", method, status, text)
		}
	}
}
