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

// AdminUser is the user name that belongs to Options.Secret.
const AdminUser = "admin"

// Options configure a Handler. Server and Logger must be set, and one of
// Secret, Users and Keys, or nobody can log in.
type Options struct {
	Server *mqtt.Server
	Logger *slog.Logger

	// Secret is the password of the user "admin", who may do everything.
	Secret string
	// Users are further users who may do everything, by name, with passwords.
	Users map[string]string
	// LocalUsers are further users who may do everything, in requests that Local reports
	// to come from this machine, as listeners.LocalRequest does. A name may also be in
	// Users, or be "admin".
	LocalUsers map[string]string
	Local      func(r *http.Request) bool
	// From returns the address of a request's client, with or without a port, for the audit log
	// and to count failed logins; nil: its RemoteAddr, which may be a proxy's. ClientOf in
	// package listeners is more accurate.
	From func(r *http.Request) string
	// Keys are the API keys; nil switches them off.
	Keys *Keys

	// Explain says what access rules decide about a client, and why; an error means
	// that the question is invalid. nil: the rules cannot say.
	Explain func(ctx context.Context, q AccessQuestion) (AccessAnswer, error)
	// UserFile is the file of users who may connect by password; nil: there is none.
	UserFile UserFile
	// Bans is the list of bans; nil: there is none.
	Bans Bans
	// Bridges are the bridges to other systems; nil: there are none.
	Bridges Bridges
	// Refused are the messages that bridges have put aside; nil: there are none.
	Refused Refused
	// Rules are the rules that decide about messages; nil: there are none.
	Rules Rules
	// Sources turn data from other systems into messages; nil: there are none.
	Sources Sources
	// RuleFile is the file that holds the rules; nil: they cannot be changed.
	RuleFile RuleFile
	// Payloads reads binary payloads; nil: they are shown as bytes.
	Payloads Payloads
	// Cluster is the cluster that the broker belongs to; nil: none.
	Cluster Cluster
	// Members returns what is known of the brokers that share the load; nil: this one is no member.
	Members func() MembersState
	// AskMember has another member answer a question with Handler.AnswerMember, and writes the answer to w. It
	// returns ErrNoMember for an unknown name. nil: requests for other members are refused.
	AskMember func(ctx context.Context, member string, q MemberQuestion, w http.ResponseWriter) error
	// Leave begins to move this member's sessions to the others, as mqtt.Members.Leave does; nil: that is not possible.
	Leave func() error

	// Away says why the broker is not here, though this API is; "": it is here. While it
	// is away, only requests about health and the cluster are answered.
	Away string

	// Audit receives a line for every change; nil means Logger.
	Audit *slog.Logger
	// AuditFile is the file that Audit writes with slog's JSON handler, if there is one.
	// /api/v1/changes also lists the changes at its end that the store lacks.
	AuditFile string
	// Version is shown by /api/v1/node.
	Version string
	// Metrics, if not nil, is served at /metrics.
	Metrics http.Handler
	// Profiles, such as those of net/http/pprof, are served under /debug/pprof/ to
	// logins that may do everything, unless nil.
	Profiles http.Handler
	// Config returns the configuration in force, without secrets; nil: the
	// server's options.
	Config func() any
	// Reload reads the configuration again; nil: that is not possible.
	Reload func(ctx context.Context) (Reloaded, error)
	// Restart restarts the server in the same process, with the current configuration;
	// nil: that is not possible. It returns before the server ends.
	Restart func(ctx context.Context) error
	// Upgrade hands over to the binary that was installed in place of this one, and
	// returns its version; nil: that is not possible. It returns before the server ends.
	Upgrade func(ctx context.Context) (version string, err error)
	// LogLevel controls the log level of the process; nil: it cannot be changed.
	LogLevel *slog.LevelVar
	// Backup copies the store under a name that was not used yet; nil if there is
	// nothing to copy. ctx is canceled when the Handler is closed.
	Backup func(ctx context.Context, name string) (Backup, error)

	// Connect returns a connection to the server for the clients of /api/v1/try, which
	// may do everything; nil: that is not possible.
	Connect func(ctx context.Context) (net.Conn, error)
	// Store returns the state of the store; nil: there is none.
	Store func() StoreState
	// Expires returns when the first certificate of a listener expires, the zero time
	// if it has none; nil: unknown.
	Expires func(listener string) time.Time
	// NotReady returns why the server should get no clients now; nil or an empty
	// list: it should.
	NotReady func() []string
	// Warnings returns problems that do not keep the server from taking clients,
	// such as a database of users that is unreachable; nil: unknown.
	Warnings func() []string
	// Alarms are what is wrong or soon will be; nil: nothing is monitored.
	Alarms Alarms
}

func (o *Options) validate() error {
	switch {
	case o.Server == nil:
		return fmt.Errorf("rest: options: Server is nil")
	case o.Logger == nil:
		return fmt.Errorf("rest: options: Logger is nil")
	case o.Secret == "" && len(o.Users) == 0 && o.Keys == nil:
		return fmt.Errorf("rest: options: nobody can log in: set Secret, Users or Keys")
	}
	if len(o.LocalUsers) > 0 && o.Local == nil {
		return fmt.Errorf("rest: options: LocalUsers need Local")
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
