package rest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/linnetmq/linnet/mqtt"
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
	Explain func(ctx context.Context, q AccessQuestion) (AccessAnswer, error)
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
	Reload func(ctx context.Context) (Reloaded, error)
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
	Backup func(ctx context.Context, name string) (Backup, error)
	// Backups lists, opens and deletes backups. If it is nil, there are none.
	Backups Backups

	// Connect returns a connection to the server, with all permissions, for the test clients of /api/v1/try.
	// It is nil if that is not supported.
	Connect func(ctx context.Context) (net.Conn, error)
	// Store returns the state of the store. It is nil if there is no store.
	Store func() StoreState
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

	extensionHolder //nolint:unused // package restext calls its method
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
