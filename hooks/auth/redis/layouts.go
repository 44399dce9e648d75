package redis

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/internal/tenantfield"
	"github.com/linnetmq/linnet/internal/redisclient"
)

// Layout selects the keys that hold users and permissions. Each is named after the broker that defined it.
type Layout string

// The layouts.
const (
	// Comqtt has a hash with a field for each user, whose value is JSON like
	// {"password": "...", "allow": true}, and for each user a hash of topic filters with the
	// values 0 to 3.
	Comqtt Layout = "comqtt"
	// EMQX has for each user a hash with password_hash, salt and is_superuser, and one of topic
	// filters with the values publish, subscribe or all.
	EMQX Layout = "emqx"
	// GoAuth is the layout of mosquitto-go-auth: the password under the name of the user, and
	// sets of topic filters under <user>:sacls, racls, wacls and rwacls.
	GoAuth Layout = "go-auth"
)

// layout adds the commands for a user to a pipeline. The function it returns reads the
// replies: nil if there is no such user.
type layout func(ctx context.Context, p redisclient.Pipeline, name string) func() (*directory.User, error)

func (o *Options) layout() (layout, error) {
	switch cmp.Or(o.Layout, Comqtt) {
	case Comqtt:
		return keys{cmp.Or(o.Users, "comqtt-auth"), cmp.Or(o.Rights, "comqtt-acl")}.comqtt, nil
	case EMQX:
		return keys{cmp.Or(o.Users, "mqtt_user"), cmp.Or(o.Rights, "mqtt_acl")}.emqx, nil
	case GoAuth:
		if o.Users != "" || o.Rights != "" {
			return nil, errors.New("the go-auth layout uses fixed Redis key names; remove the key settings for users and rights")
		}
		return goAuth, nil
	}
	return nil, fmt.Errorf("invalid layout %q; use comqtt, emqx or go-auth", o.Layout)
}

// keys holds key names or key prefixes.
type keys struct{ users, permissions string }

func (k keys) comqtt(ctx context.Context, p redisclient.Pipeline, name string) func() (*directory.User, error) {
	user, permissions := p.HGet(ctx, k.users, name), p.HGetAll(ctx, k.permissions+":"+name)
	return func() (*directory.User, error) {
		if errors.Is(user.Err(), redisclient.ErrNil) {
			return nil, nil
		}
		var stored struct {
			Password string
			Allow    bool
			Tenant   tenantfield.Name
		}
		if err := json.Unmarshal([]byte(user.Val()), &stored); err != nil {
			return nil, fmt.Errorf("%w: hash %s, field %s is not a JSON object with password and allow", directory.ErrNoAnswer, k.users, name)
		}
		out := &directory.User{Password: stored.Password, Refused: !stored.Allow, Tenant: string(stored.Tenant)}
		for filter, access := range permissions.Val() {
			out.Rights.AddFilter(filter, access)
		}
		return out, nil
	}
}

// emqx reads the hashes of EMQX's manual (access-control/authn/redis.md and authz/redis.md of
// github.com/emqx/emqx-docs), and those of version 4 with password and the numbers 1 to 3.
func (k keys) emqx(ctx context.Context, p redisclient.Pipeline, name string) func() (*directory.User, error) {
	user, permissions := p.HGetAll(ctx, k.users+":"+name), p.HGetAll(ctx, k.permissions+":"+name)
	return func() (*directory.User, error) {
		fields := user.Val()
		if len(fields) == 0 {
			return nil, nil
		}
		out := &directory.User{Password: cmp.Or(fields["password_hash"], fields["password"]), Salt: fields["salt"], Tenant: fields["tenant"]}
		out.Rights.Everything = fields["is_superuser"] == "1" || fields["is_superuser"] == "true"
		for _, filter := range slices.Sorted(maps.Keys(permissions.Val())) {
			if rule, ok := emqxRule(filter, permissions.Val()[filter]); ok {
				out.Rights.AddRule(rule)
			}
		}
		return out, nil
	}
}

var emqxActions = map[string]string{"1": "subscribe", "2": "publish", "3": "all"}

// emqxRule reads an action, or JSON like {"action": "publish", "qos": 1}. All rules allow.
func emqxRule(filter, value string) (auth.RuleText, bool) {
	var rich struct {
		Action      string
		QoS, Retain any
	}
	if json.Unmarshal([]byte(value), &rich) != nil {
		rich.Action = cmp.Or(emqxActions[value], value)
	}
	return auth.RuleText{Permission: "allow", Action: rich.Action, Topic: filter, Limited: rich.QoS != nil || rich.Retain != nil}, rich.Action != ""
}

// goAuthSets describes what the filters in a user's sets, and in those of "common", allow (backends/redis.go
// of mosquitto-go-auth).
var goAuthSets = []struct {
	suffix  string
	access  auth.Access // of PUBLISH and SUBSCRIBE
	receive bool
}{
	{":sacls", auth.ReadOnly, false},
	{":racls", auth.Deny, true},
	{":wacls", auth.WriteOnly, false},
	{":rwacls", auth.WriteOnly, true},
}

func goAuth(ctx context.Context, p redisclient.Pipeline, name string) func() (*directory.User, error) {
	// For a key of another type, which a client may name as its user, MGET returns no value and no
	// error.
	password, super := p.MGet(ctx, name), p.MGet(ctx, name+":su")
	var sets [][2]redisclient.Reply[[]string]
	for _, set := range goAuthSets {
		sets = append(sets, [2]redisclient.Reply[[]string]{p.SMembers(ctx, name+set.suffix), p.SMembers(ctx, "common"+set.suffix)})
	}
	return func() (*directory.User, error) {
		stored, ok := password.Val()[0].(string)
		if !ok || strings.HasSuffix(name, ":su") { // its value "true" is not a password
			return nil, nil
		}
		out := &directory.User{Password: stored, Rights: auth.Rights{Everything: super.Val()[0] == "true", Receive: []auth.Right{}}}
		for i, set := range goAuthSets {
			filters := slices.Concat(sets[i][0].Val(), sets[i][1].Val())
			slices.Sort(filters) // a different order would look like a change
			for _, filter := range filters {
				if set.access != auth.Deny {
					out.Rights.Rules = append(out.Rights.Rules, auth.Right{Filter: filter, Access: set.access})
				}
				if set.receive {
					out.Rights.Receive = append(out.Rights.Receive, auth.Right{Filter: filter, Access: auth.ReadOnly})
				}
			}
		}
		return out, nil
	}
}
