package rest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// AdminUser is the username that belongs to Options.Secret.
const AdminUser = "admin"

// Options configure a Handler. Server and Logger are required, and so is at least one of Secret, Users,
// Accounts, Keys and SingleSignOn.
type Options struct {
	Server *mqtt.Server
	Logger *slog.Logger

	// Secret is the password of the user "admin", who has all permissions.
	Secret string
	// Users maps the names of additional administrators to their passwords.
	Users map[string]string
	// LocalUsers are administrators who can log in only if Local reports that the request comes from
	// localhost, as listeners.LocalRequest does. A name may also be in Users, or be "admin".
	LocalUsers map[string]string
	Local      func(r *http.Request) bool
	// From returns the address of a request's client, with or without a port, for the audit log and for
	// counting failed logins. If it is nil, RemoteAddr is used, which may be the address of a proxy. ClientOf
	// in package listeners is more accurate.
	From func(r *http.Request) string
	// Keys holds the API keys; nil disables them.
	Keys *Keys
	// Accounts are additional users, with specific scopes or hashed passwords.
	Accounts []Account
	// SingleSignOn identifies users whom another system has authenticated; nil disables that.
	SingleSignOn SingleSignOn

	// Explain returns the ACL's decision about a client, and the reason. An error means that the question is
	// invalid. If it is nil, decisions cannot be explained.
	Explain func(ctx context.Context, q AccessQuestion) (apitypes.AccessAnswer, error)
	// UserFile is the password file for MQTT clients, or nil if there is none.
	UserFile UserFile
	// Bans is the ban list, or nil if there is none.
	Bans Bans
	// Bridges are the bridges to other systems, or nil if there are none.
	Bridges Bridges
	// Refused gives access to the dead-letter queues of the bridges, or is nil if there are none.
	Refused Refused
	// Rules are the rules of the rule engine, or nil if there are none.
	Rules Rules
	// Sources turn data from other systems into messages. It is nil if there are none.
	Sources Sources
	// RuleFile is the file that holds the rules. If it is nil, rules cannot be edited.
	RuleFile RuleFile
	// Payloads decodes binary payloads. If it is nil, they are shown as bytes.
	Payloads Payloads
	// Cluster is the high-availability cluster that the broker belongs to, or nil.
	Cluster Cluster

	// Away is the reason why no broker is serving behind this API, for example on a cluster node that is not
	// the leader. While it is not empty, only requests about health and the cluster are served.
	Away string

	// Audit receives a line for every change; nil means Logger.
	Audit *slog.Logger
	// AuditFile is the file, if any, to which Audit writes with slog's JSON handler. Changes at the end of
	// this file that are missing from the store are also listed by /api/v1/changes.
	AuditFile string
	// Version is shown by /api/v1/node.
	Version string
	// Metrics, if not nil, is served at /metrics.
	Metrics http.Handler
	// Profiles, if not nil, is served to administrators under /debug/pprof/. It is usually the handler of
	// net/http/pprof.
	Profiles http.Handler
	// Config returns the active configuration, without secrets. If it is nil, the server's options are shown.
	Config func() any
	// Reload reloads the configuration. It is nil if that is not supported.
	Reload func(ctx context.Context) (apitypes.Reloaded, error)
	// Restart restarts the server in the same process with the current configuration, and returns before the
	// server shuts down. It is nil if that is not supported.
	Restart func(ctx context.Context) error
	// Upgrade hands over to the newly installed binary, and returns its version before the server shuts down.
	// It is nil if that is not supported.
	Upgrade func(ctx context.Context) (version string, err error)
	// LogLevel controls the log level of the process. If it is nil, the level cannot be changed.
	LogLevel *slog.LevelVar
	// Backup copies the store under a name that is not in use yet. ctx is canceled when the Handler is
	// closed. It is nil if there is no store.
	Backup func(ctx context.Context, name string) (apitypes.Backup, error)
	// Backups lists, opens and deletes backups. If it is nil, there are none.
	Backups Backups

	// Connect returns a connection to the server, with all permissions, for the test clients of /api/v1/try.
	// It is nil if that is not supported.
	Connect func(ctx context.Context) (net.Conn, error)
	// Store returns the state of the store. It is nil if there is no store.
	Store func() apitypes.StoreState
	// DiskFree returns the free space for the store in bytes, for the statistics over time. It is called every
	// second, and may be nil.
	DiskFree func() int64
	// Expires returns the earliest expiry of a listener's certificates, or the zero time if it has none. It
	// may be nil.
	Expires func(listener string) time.Time
	// NotReady returns the reasons why the server is not ready for clients. If it is nil or returns none, the
	// server is ready.
	NotReady func() []string
	// Warnings returns problems that do not affect readiness, such as an unreachable user database. It may be
	// nil.
	Warnings func() []string
	// Alarms reports current and imminent problems. It is nil if nothing is monitored.
	Alarms Alarms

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
	// StoreOrigin is zero if there is no store.
	StoreOrigin apitypes.StoreOrigin
	// TenantOfUser, if set, returns the tenant of the user whom a refused client has named, or "".
	TenantOfUser func(username string) string
	// Serving, if set, is closed when the server serves. The recorded data is loaded only then, so that clients do not wait for it.
	Serving <-chan struct{}
	// Webhooks, if set, returns the status of the webhooks, which are listed along with the bridges.
	Webhooks func() []apitypes.Bridge
}

func (o *Options) validate() error {
	switch {
	case o.Server == nil:
		return fmt.Errorf("rest: options: Server is nil")
	case o.Logger == nil:
		return fmt.Errorf("rest: options: Logger is nil")
	case o.Secret == "" && len(o.Users) == 0 && o.Keys == nil && len(o.Accounts) == 0 && o.SingleSignOn == nil:
		return fmt.Errorf("rest: options: no credentials are configured; set Secret, Users or Keys")
	}
	if len(o.LocalUsers) > 0 && o.Local == nil {
		return fmt.Errorf("rest: options: LocalUsers requires Local")
	}
	for _, a := range o.Accounts {
		if err := a.validate(o); err != nil {
			return fmt.Errorf("rest: options: account %q: %w", a.Name, err)
		}
	}
	for _, users := range []map[string]string{o.Users, o.LocalUsers} {
		for name, password := range users {
			if name == "" || password == "" {
				return fmt.Errorf("rest: options: user %q: name and password must not be empty", name)
			}
		}
	}
	return nil
}

// HandshakeObserver is called for a connection that has failed before its CONNECT.
type HandshakeObserver func(listener string, remote net.Addr, err error)
