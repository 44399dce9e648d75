package restext

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Extensions are the options of the management API that only the binary sets.
type Extensions struct {
	// Archives is nil if only the store can be backed up.
	Archives Archives
	// Routes are registered in order, after the built-in operations.
	Routes []Routes
	// Lists is nil if bridges and histories cannot be edited.
	Lists ListFile
	// Principal, if set, returns who a client has logged in as, or nil if it is not connected.
	Principal func(clientID string) *apitypes.Principal
	// GatewayNode, if set, describes the follower or edge node that has received a request. It returns nil for the leader.
	GatewayNode func(context.Context) (*apitypes.Node, error)
	// OnFailedHandshake, if set, adds an observer to the listeners.
	OnFailedHandshake func(HandshakeObserver)
	// RestoredAt, if set, returns the time of a restore during the first run after it, and otherwise nil. It is called
	// once the tenants are loaded.
	RestoredAt func() *time.Time
	// Reserved, if set, reports whether a local topic or filter matches a topic that tenants may not read, or with write
	// may not publish to or erase. It must not block.
	Reserved func(filter string, write bool) bool
	// Store is zero if there is none.
	Store apitypes.StoreOrigin
	// TenantOfUser, if set, returns the tenant of the user whom a refused client has named, or "".
	TenantOfUser func(username string) string
	// Serving, if set, is closed when the server serves. The recorded data is loaded only then, so that clients do not wait for it.
	Serving <-chan struct{}
}

// HandshakeObserver is called for a connection that has failed before its CONNECT.
type HandshakeObserver func(listener string, remote net.Addr, err error)

// Routes is a group of operations with one OpenAPI tag.
type Routes struct {
	Tag      string
	Register func(Host)
}

// Holder is embedded in rest.Options. It has no exported fields or methods, so it adds nothing to the public API.
type Holder struct{ held Extensions }

func (h *Holder) extensions() *Extensions { return &h.held }

// Options is a *rest.Options.
type Options interface{ extensions() *Extensions }

// Of returns the extensions of o, which may be changed until o is passed to rest.New.
func Of(o Options) *Extensions { return o.extensions() }

// AddRoutes makes rest.New call register. Its operations get the given OpenAPI tag.
func AddRoutes(o Options, tag string, register func(Host)) {
	e := Of(o)
	e.Routes = append(slices.Clip(e.Routes), Routes{tag, register}) // copies of o share the array
}
