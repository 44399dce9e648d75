package httpauth

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/mqtt"
)

// GoAuth selects the protocol of mosquitto-go-auth, described in its README under "HTTP": LoginURL is its
// http_getuser_uri, RightsURL its http_aclcheck_uri, which is queried for each topic.
type GoAuth struct {
	// SuperuserURL is its http_superuser_uri; without one there are no superusers.
	SuperuserURL string
	// Answer is the response mode: "status" if the status code alone means yes, "json" if the body must also
	// be {"ok": true}, and "text" if it must be the word ok.
	Answer string
}

func (g *GoAuth) check(name string) error {
	switch g.Answer {
	case "status", "json", "text":
		return nil
	}
	return fmt.Errorf("%s: invalid Answer %q; use status, json or text", name, g.Answer)
}

// Access values in requests: Mosquitto's MOSQ_ACL_READ, _WRITE and _SUBSCRIBE.
const (
	accessRead      = 1
	accessWrite     = 2
	accessSubscribe = 4
)

type goAuth struct{ *service }

// Key returns the username and the ClientID, both of which are sent in requests.
func (g *goAuth) Key(r *auth.Request) string {
	if r.Username == "" {
		return ""
	}
	return r.Username + "\x00" + r.ClientID
}

// Login verifies the password, and then checks whether the user is a superuser.
func (g *goAuth) Login(ctx context.Context, r *auth.Request) (*directory.User, error) {
	ok, err := g.allows(ctx, g.o.LoginURL, parameters{"username": r.Username, "password": string(r.Password), "clientid": r.ClientID})
	if err != nil || !ok {
		return nil, err
	}
	return g.Lookup(ctx, r)
}

// Lookup checks only whether the user is a superuser.
func (g *goAuth) Lookup(ctx context.Context, r *auth.Request) (*directory.User, error) {
	user := new(directory.User)
	if g.o.GoAuth.SuperuserURL == "" || g.o.RightsURL == "" {
		return user, nil
	}
	var err error
	user.Rights.Everything, err = g.allows(ctx, g.o.GoAuth.SuperuserURL, parameters{"username": r.Username})
	if err != nil {
		return nil, err
	}
	return user, nil
}

// Decide requests the decision for a topic. A subscriber must also be allowed to read, because Mosquitto
// checks that before each delivery.
func (g *goAuth) Decide(ctx context.Context, r *auth.Request) (auth.Verdict, error) {
	accesses := []int{accessWrite}
	if r.Action == auth.Subscribe {
		accesses = []int{accessSubscribe, accessRead}
	}
	for _, access := range accesses {
		ok, err := g.allows(ctx, g.o.RightsURL, parameters{"username": r.Username, "clientid": r.ClientID, "topic": r.Topic, "acc": access})
		if err != nil || !ok {
			return auth.Verdict{Rule: g.o.Name}, err
		}
	}
	return auth.Verdict{Decision: mqtt.Allow, Rule: g.o.Name}, nil
}

// Wildcards returns Options.Wildcards.
func (g *goAuth) Wildcards() bool { return g.o.Wildcards }

// allows makes a request with a yes-or-no response.
func (g *goAuth) allows(ctx context.Context, to string, p parameters) (bool, error) {
	status, body, err := g.do(ctx, to, p)
	if err != nil || status >= http.StatusMultipleChoices {
		return false, err
	}
	switch g.o.GoAuth.Answer {
	case "text":
		return strings.TrimSpace(string(body)) == "ok", nil
	case "json":
		var a struct{ OK *bool }
		if err := json.Unmarshal(body, &a); err != nil || a.OK == nil {
			return false, fmt.Errorf(`%w: the service did not return JSON with "ok" set to true or false`, directory.ErrNoAnswer)
		}
		return *a.OK, nil
	}
	return true, nil
}

var (
	_ directory.Judge   = (*goAuth)(nil)
	_ directory.Decider = (*goAuth)(nil)
)
