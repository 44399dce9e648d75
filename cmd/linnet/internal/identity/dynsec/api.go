package dynsec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// The topics of commands and of their responses.
const (
	Topic         = "$CONTROL/dynamic-security/v1"
	ResponseTopic = Topic + "/response"
)

// NeedsRule is the reason for refusing a command that only a default or another backend allows.
const NeedsRule = "dynamic security commands require a rule in the user database that allows publishing to " + Topic

// requestTimeout limits the time that the commands of one message take, apart from hashing.
const requestTimeout = time.Minute

// Options configures an API.
type Options struct {
	// Authenticated reports whether a client's username has been verified, if it has one.
	Authenticated func(*mqtt.Client) bool
	// MaySubscribe reports whether a client may keep a subscription.
	MaySubscribe func(cl *mqtt.Client, filter string) bool
	// Tenant, if set, is the default tenant for createClient.
	Tenant string
	// CheckUser, if set, returns why a new user could not log in, or "".
	CheckUser func(*userdb.User) string
	Logger    *slog.Logger
}

// API is the hook that runs commands, and the collector of their metrics.
type API struct {
	// Audit, if set before the server serves, receives an entry for each command that requests a change.
	Audit func(ctx context.Context, status int, attrs ...slog.Attr)

	server   *mqtt.Server
	db       *userdb.DB
	options  Options
	commands *prometheus.CounterVec
	hashing  sync.Mutex // one password at a time, which leaves CPU and memory for logins
}

// New returns the hook for a server and its database.
func New(server *mqtt.Server, db *userdb.DB, o Options) *API {
	return &API{server: server, db: db, options: o, commands: newCounter()}
}

// ID names the hook.
func (*API) ID() string { return "dynamic-security" }

// CommandTopics tells the server which messages to pass to RunCommand, and where to publish the responses.
func (*API) CommandTopics() (command, response string) { return Topic, ResponseTopic }

var _ mqtt.CommandRunner = (*API)(nil)

// RunCommand runs the commands of a message that the ACL allows. The server calls done, if it is not nil, after
// it has published the response.
func (a *API) RunCommand(cl *mqtt.Client, payload []byte) (reply []byte, done func(), err error) {
	if err := a.Authorize(cl); err != nil {
		return nil, nil, err
	}
	commands := parseRequest(payload)
	if err := a.hashPasswords(commands); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout) // commands outlive their connection
	defer cancel()
	r := &request{API: a, ctx: ctx, sender: cl, room: min(maximumResponse, int(a.server.Options().Capabilities.MaximumPacketSize))}
	for _, c := range commands {
		const envelope = 160 // the keys of a response, and an error
		r.room -= envelope + len(c.response.Correlation)
	}
	if r.run(commands); r.resume != nil {
		done = func() {
			defer r.resume()
			a.disconnect(cl)
		}
	} else if err := a.db.Applied(ctx); err != nil {
		a.options.Logger.Warn("dynamic security changes do not apply to all connected clients yet", "err", err)
	}
	responses := make([]response, len(commands))
	for i, c := range commands {
		a.report(cl, c)
		responses[i] = c.response
	}
	reply, err = json.Marshal(fields{"responses": responses})
	return reply, done, err
}

// Authorize returns why a client may not send commands although the ACL allows their topic, or nil.
func (a *API) Authorize(cl *mqtt.Client) error {
	if allowed, err := a.allows(cl, userdb.Publish, Topic); err != nil {
		return fmt.Errorf("%w: %w: %w", packets.ErrImplementationSpecific, packets.ErrServerUnavailable, err)
	} else if !allowed {
		return fmt.Errorf("%w: %s", packets.ErrNotAuthorized, NeedsRule)
	}
	return nil
}

func (a *API) allows(cl *mqtt.Client, action userdb.Action, topic string) (bool, error) {
	if cl.Tenant() != "" || !a.options.Authenticated(cl) { // tenants write the rules of their own users
		return false, nil
	}
	return a.db.AllowedByRule(cl, action, topic)
}

// hashPasswords hashes before any transaction begins, so that other changes do not have to wait.
func (a *API) hashPasswords(commands []*command) (err error) {
	for _, c := range commands {
		password, _ := c.text("password")
		if c.err != nil || !c.op.password || password == "" {
			continue
		}
		select {
		case <-a.server.Stopping():
			return fmt.Errorf("%w: %w", packets.ErrImplementationSpecific, packets.ErrServerUnavailable)
		default:
		}
		a.hashing.Lock()
		c.hash, err = passwd.Hash(passwd.Argon2id, []byte(password))
		a.hashing.Unlock()
		if err != nil {
			c.err = refusal(err.Error())
		}
	}
	return nil
}

// OnDeliveryCheck withholds responses from subscribers unless a rule of the database lets them receive those.
func (a *API) OnDeliveryCheck(cl *mqtt.Client, filter string) func(topic string) bool {
	if !topics.Match(filter, ResponseTopic) {
		return nil
	}
	allowed, _ := a.allows(cl, userdb.Receive, ResponseTopic) // an error denies it until the next recheck
	return func(topic string) bool { return allowed || topic != ResponseTopic }
}

// disconnect closes a connection as Mosquitto does after a change: without its Will, and without the
// subscriptions that are now denied.
func (a *API) disconnect(cl *mqtt.Client) {
	if cl.Ending() || !a.options.Authenticated(cl) {
		return
	}
	if err := a.unsubscribeDenied(cl); err != nil && !errors.Is(err, mqtt.ErrNoSession) {
		a.options.Logger.Warn("cannot remove subscriptions that are no longer allowed", "client_id", cl.ID(), "err", err)
	}
	cl.SetValue(a, true)
	cl.Close()
}

func (a *API) unsubscribeDenied(cl *mqtt.Client) error {
	for q := (mqtt.SubscriptionQuery{ClientID: cl.ID(), Limit: 1000}); ; {
		page, err := a.server.Subscriptions(q)
		var denied []string
		for _, sub := range page.Subscriptions {
			if filter, ok := cl.Namespace().Local(sub.Filter); ok && !a.options.MaySubscribe(cl, filter) {
				denied = append(denied, sub.Filter)
			}
		}
		if denied != nil {
			_, err = a.server.UnsubscribeClient(cl.ID(), denied)
		}
		if q.After = page.Next; q.After == "" || err != nil {
			return err
		}
	}
}

// OnWill drops the Will of a client that a command has disconnected.
func (a *API) OnWill(cl *mqtt.Client, will *packets.Will) (*packets.Will, error) {
	if cl.Value(a) != nil {
		return nil, mqtt.ErrRejectPacket
	}
	return will, nil
}

var (
	_ mqtt.DeliveryChecker = (*API)(nil)
	_ mqtt.OnWill          = (*API)(nil)
)
