package userapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/textfile"
)

// These routes have the paths, JSON and status codes of comqtt 2.6's API for its users in Redis:
// https://github.com/wind-c/comqtt/blob/main/mqtt/rest/auth.go

type comqttUser struct {
	Username string `json:"username"`
	Password string `json:"password,omitempty"`
	Allow    *bool  `json:"allow,omitempty"`
}

type comqttRule struct {
	Topic  string `json:"topic"`
	Access int    `json:"access"` // an auth.Access
}

func (r *routes) registerComqtt() {
	const users, user = " /api/v1/auth/users", " /api/v1/auth/users/{username}"
	for pattern, handle := range map[string]func(*http.Request) (any, error){
		"GET" + users:                        r.comqttUsers,
		"POST" + users:                       r.comqttSetUser,
		"PUT" + user:                         r.comqttSetUser,
		"DELETE" + user:                      r.comqttDeleteUser,
		"GET" + user + "/acl":                r.comqttRules,
		"POST" + user + "/acl":               r.comqttSetRule,
		"PUT" + user + "/acl":                r.comqttSetRule,
		"DELETE" + user + "/acl/{filter...}": r.comqttDeleteRule,
	} {
		r.Handle(pattern, func(w http.ResponseWriter, q *http.Request) {
			q.Body = http.MaxBytesReader(w, q.Body, 1<<20)
			body, err := handle(q)
			w.Header().Set("Content-Type", "application/json")
			if err != nil {
				body = textfile.Excerpt(err.Error(), 500)
				w.WriteHeader(comqttStatus(err))
			}
			_ = json.NewEncoder(w).Encode(body) // the client is gone, so there is nobody to report the error to
		})
	}
}

func comqttStatus(err error) int {
	if e, ok := errors.AsType[huma.StatusError](err); ok && e.GetStatus() != http.StatusUnprocessableEntity {
		return e.GetStatus()
	}
	return http.StatusBadRequest
}

// editUser changes a user. If there is none, a POST creates it.
func (r *routes) editUser(q *http.Request, name string, change func(*userdb.User) error) error {
	r.Audit(q.Context(), nameAttr(name))
	return r.update(q.Context(), func(tx *userdb.Tx) error {
		u, err := tx.User(name)
		if errors.Is(err, userdb.ErrNotFound) && q.Method == http.MethodPost {
			u, err = &userdb.User{Name: name}, nil
		}
		if err == nil {
			err = change(u)
		}
		if err != nil {
			return err
		}
		return tx.Put(u)
	})
}

// unlessMissing ignores a missing user, as comqtt does for a deletion or a list of rules.
func unlessMissing(err error) error {
	if comqttStatus(err) == http.StatusNotFound {
		return nil
	}
	return err
}

func (r *routes) comqttUsers(q *http.Request) (any, error) {
	all := []comqttUser{}
	for u, err := range r.db().Users(q.Context(), userdb.Query{}) {
		if err != nil {
			return nil, r.problem(err)
		}
		all = append(all, comqttUser{Username: u.Name, Allow: new(!u.Disabled)})
	}
	return all, nil
}

// comqttSetUser sets a user's password and status. PUT does not change what the request omits.
func (r *routes) comqttSetUser(q *http.Request) (any, error) {
	var in comqttUser
	if err := json.NewDecoder(q.Body).Decode(&in); err != nil {
		return nil, fmt.Errorf("invalid request: %w", err)
	}
	name, a := cmp.Or(q.PathValue("username"), in.Username), account{Password: in.Password}
	if hash, err := (&passwd.Format{Hash: "bcrypt"}).Line(in.Password, ""); err == nil { // comqtt leaves hashing to the caller
		a.Password, a.PasswordHash = "", hash
	}
	if err := a.hash(r.db().PasswordHash(name)); err != nil {
		return nil, err
	}
	return comqttUser{Username: name}, r.editUser(q, name, func(u *userdb.User) error {
		if q.Method == http.MethodPost {
			u.PasswordHash, u.Disabled = "", true
		}
		if u.PasswordHash = cmp.Or(a.PasswordHash, u.PasswordHash); in.Allow != nil {
			u.Disabled = !*in.Allow
		}
		r.Audit(q.Context(), slog.Bool("disabled", u.Disabled), slog.Bool("new_password", in.Password != ""))
		return nil
	})
}

func (r *routes) comqttDeleteUser(q *http.Request) (any, error) {
	name := q.PathValue("username")
	r.Audit(q.Context(), nameAttr(name))
	return comqttUser{Username: name}, unlessMissing(r.update(q.Context(), func(tx *userdb.Tx) error { return tx.Delete(userdb.KindUser, name) }))
}

// comqttAccess returns the directions that a rule applies to, or none if comqtt cannot express the rule.
func comqttAccess(rule userdb.Rule) auth.Access {
	if rule.Match != userdb.Pattern || rule.ClientID != "" {
		return auth.Deny
	}
	return map[userdb.Action]auth.Access{userdb.Subscribe: auth.ReadOnly, userdb.Publish: auth.WriteOnly, userdb.All: auth.ReadWrite}[rule.Action]
}

func (r *routes) comqttRules(q *http.Request) (any, error) {
	all := []comqttRule{}
	u, err := r.db().User(q.PathValue("username"))
	if err != nil {
		return all, unlessMissing(r.problem(err))
	}
	decided, allowed := map[string]auth.Access{}, map[string]auth.Access{}
	for _, rule := range u.Rules {
		access := comqttAccess(rule) &^ decided[rule.Topic]
		if access != 0 && decided[rule.Topic] == 0 {
			all = append(all, comqttRule{Topic: rule.Topic})
		}
		if decided[rule.Topic] |= access; rule.Allow {
			allowed[rule.Topic] |= access
		}
	}
	for i := range all {
		all[i].Access = int(allowed[all[i].Topic])
	}
	return all, nil
}

func (r *routes) comqttSetRule(q *http.Request) (any, error) {
	var in comqttRule
	if err := json.NewDecoder(q.Body).Decode(&in); err != nil {
		return nil, fmt.Errorf("invalid request: %w", err)
	}
	if in.Access < 0 || in.Access > int(auth.ReadWrite) {
		return nil, errors.New("access: use 0 (deny), 1 (subscribe), 2 (publish) or 3 (both)")
	}
	r.Audit(q.Context(), slog.String("content", auditText(in)))
	return in, r.editUser(q, q.PathValue("username"), func(u *userdb.User) error {
		if !removeFilter(u, in.Topic) && q.Method == http.MethodPut {
			return fmt.Errorf("acl entry %w", userdb.ErrNotFound)
		}
		u.Rules = in.addTo(u.Rules)
		return nil
	})
}

// addTo adds rules that allow the entry's access and deny the rest. As in comqtt, a longer filter takes
// precedence. So does one without wildcards, because comqtt's a/# does not match a. In a tie, denying wins.
func (c comqttRule) addTo(rules []userdb.Rule) []userdb.Rule {
	rule := userdb.Rule{Topic: c.Topic, Priority: len(c.Topic)}
	if !strings.ContainsAny(c.Topic, "+#") {
		rule.Priority = userdb.MaximumText + 1
	}
	actions := [...]userdb.Action{auth.ReadOnly: userdb.Subscribe, auth.WriteOnly: userdb.Publish, auth.ReadWrite: userdb.All}
	if rule.Action = actions[int(auth.ReadWrite)&^c.Access]; rule.Action != "" {
		rules = slices.Insert(rules, 0, rule)
	}
	if rule.Allow, rule.Action = true, actions[c.Access]; rule.Action != "" {
		rules = append(rules, rule)
	}
	return rules
}

func removeFilter(u *userdb.User, filter string) (found bool) {
	before := len(u.Rules)
	u.Rules = slices.DeleteFunc(u.Rules, func(rule userdb.Rule) bool { return rule.Topic == filter && comqttAccess(rule) != 0 })
	return len(u.Rules) < before
}

func (r *routes) comqttDeleteRule(q *http.Request) (any, error) {
	filter := q.PathValue("filter")
	return map[string]string{"topic": filter}, unlessMissing(r.editUser(q, q.PathValue("username"), func(u *userdb.User) error {
		removeFilter(u, filter)
		return nil
	}))
}
