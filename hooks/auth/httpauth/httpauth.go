// Package httpauth is an authentication backend for package auth that queries an HTTP service for users and
// permissions, using the protocol of comqtt, mosquitto-go-auth or EMQX.
package httpauth

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/internal/hosts"
)

// Options specifies the service's address and protocol. The protocol is comqtt's unless GoAuth or EMQX is
// set.
type Options struct {
	// LoginURL receives the parameters user and password. The response 1 authenticates the client.
	LoginURL string
	// RightsURL is the URL for permissions. It receives the parameter user, and responds with a JSON object
	// of topic filters and the numbers 0 to 3. Without it, authorization is left to other sources.
	RightsURL string
	// Get puts the parameters into the query of a GET. By default they are posted as
	// JSON, or as a form if Form is set; Put uses PUT instead of POST.
	Get, Form, Put bool
	// Header is sent with each request.
	Header http.Header
	// ByClientID identifies users by their ClientID instead of a username.
	ByClientID bool

	// GoAuth, if not nil, selects the protocol of mosquitto-go-auth.
	GoAuth *GoAuth
	// EMQX, if not nil, selects the protocol of EMQX 5.
	EMQX *EMQX
	// Wildcards declares that a service that is queried for each topic evaluates filters with wildcards as
	// MQTT does: it allows one only if the client may receive everything it matches. Otherwise such filters
	// are denied without querying the service.
	Wildcards bool

	// Transport sends the requests. The default trusts the system's CAs.
	Transport http.RoundTripper

	directory.Options
}

// New returns a Source for package auth. It does not wait for the service.
func New(o Options) (*directory.Source, error) {
	o.Name = cmp.Or(o.Name, "http")
	addresses := []string{o.LoginURL, cmp.Or(o.RightsURL, o.LoginURL)}
	s := newService(&o)
	var protocol directory.Judge = &comqtt{s}
	switch {
	case o.GoAuth != nil && o.EMQX != nil:
		return nil, fmt.Errorf("%s: GoAuth and EMQX are both set", o.Name)
	case o.GoAuth != nil:
		if err := o.GoAuth.check(o.Name); err != nil {
			return nil, err
		}
		addresses = append(addresses, cmp.Or(o.GoAuth.SuperuserURL, o.LoginURL))
		protocol = &goAuth{s}
	case o.EMQX != nil:
		if err := o.EMQX.check(&o); err != nil {
			return nil, err
		}
		base := emqx{s, o.EMQX.names(&o)}
		protocol = &base
		if o.RightsURL != "" {
			protocol = &emqxTopics{base}
		}
	}
	for _, text := range addresses {
		if _, err := hosts.ParseHTTP(text); err != nil {
			return nil, fmt.Errorf("%s: invalid service URL: %w", o.Name, err)
		}
	}
	o.WithoutRights = o.WithoutRights || o.RightsURL == "" && o.EMQX == nil
	s.login = protocol.Login
	return directory.New(protocol, o.Options)
}
