package httpauth

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
)

// comqtt implements the protocol of the comqtt broker.
type comqtt struct{ *service }

// Key returns the username, or the ClientID.
func (c *comqtt) Key(r *auth.Request) string {
	if c.o.ByClientID {
		return r.ClientID
	}
	return r.Username
}

// Login verifies the password, and then requests the permissions.
func (c *comqtt) Login(ctx context.Context, r *auth.Request) (*directory.User, error) {
	_, body, err := c.do(ctx, c.o.LoginURL, parameters{"user": c.Key(r), "password": string(r.Password)})
	if err != nil || strings.TrimSpace(string(body)) != "1" {
		return nil, err
	}
	return c.Lookup(ctx, r)
}

// Lookup requests only the permissions.
func (c *comqtt) Lookup(ctx context.Context, r *auth.Request) (*directory.User, error) {
	user := new(directory.User)
	if c.o.RightsURL == "" {
		return user, nil
	}
	status, body, err := c.do(ctx, c.o.RightsURL, parameters{"user": c.Key(r)})
	if err != nil {
		return nil, err
	}
	if status >= http.StatusBadRequest {
		return nil, fmt.Errorf("%w: the service returned status %d for the permissions request", directory.ErrNoAnswer, status)
	}
	var permissions map[string]int
	if err := json.Unmarshal(body, &permissions); err != nil {
		return nil, fmt.Errorf("%w: the user's permissions are not a JSON object that maps topic filters to numbers", directory.ErrNoAnswer)
	}
	for filter, access := range permissions {
		user.Rights.AddFilter(filter, strconv.Itoa(access))
	}
	return user, nil
}

var _ directory.Judge = (*comqtt)(nil)
