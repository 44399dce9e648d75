// Package accessext declares how the binary's access control works with packages mqtt and rest, beyond their
// public API. It cannot import mqtt, so its type parameters stand for *mqtt.Client and mqtt.Decision.
package accessext

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// FilterChecker is an ACL hook that also has rules about $share and about unsubscribing.
type FilterChecker[Client, Decision any] interface {
	OnACLCheck(c Client, topic string, write bool) (Decision, error)
	// AuthorizeShared replaces this hook's OnACLCheck for a shared subscription, and gets the filter with its prefix.
	// The other ACL hooks are called as usual, before and after it.
	AuthorizeShared(c Client, filter string) (Decision, error)
	// MayUnsubscribe reports whether a client may remove a subscription. The filter has its prefix.
	MayUnsubscribe(c Client, filter string) bool
}

// ClientIDReplacer is a hook that can replace the client ID of a CONNECT.
type ClientIDReplacer[Client any] interface {
	// ReplaceClientID is called before OnConnect. It returns "" to leave the ID unchanged.
	ReplaceClientID(c Client, pk *packets.Connect) (string, error)
}

// The actions of a dry run.
const (
	Publish     = "publish"
	Subscribe   = "subscribe"
	Receive     = "receive"
	Unsubscribe = "unsubscribe"
)

// Message describes a message as far as the limits concern it. A field with its zero value exceeds no limit.
// With more than four fields, the compiler would no longer keep a Message in registers.
type Message struct {
	PacketSize, PayloadSize uint // in bytes
	QoS                     byte
	Retain                  bool
}

// DryRunner runs a server's access checks and limits without counting, logging or changing anything. [Of] returns the
// DryRunner of an mqtt.Server.
type DryRunner[Client any] interface {
	// NewClient returns a client without a connection, session or mount point. clientID is a full name.
	NewClient(clientID, username, listener string) Client
	// Check returns why such a client would be denied an action, or nil. The topic is a local name, with any prefix.
	Check(c Client, action, topic string) error
	// HasWorkingSubscription reports whether a connected client has a subscription that the ACL allows now, also one that
	// its durable session has kept when a repeated SUBSCRIBE was refused. Both names are full ones.
	HasWorkingSubscription(clientID, filter string) bool
	// CheckMessage returns the error for a message from c that exceeds a limit, or nil.
	CheckMessage(c Client, m Message) error
	// MaximumPayload returns the size of the largest payload that the clients of a listener may send, in a packet that
	// has overhead bytes besides the payload.
	MaximumPayload(listener string, overhead int) int
}

// DryRunHook is a hook that receives the server's DryRunner when it is added.
type DryRunHook[Client any] interface {
	AttachDryRunner(DryRunner[Client])
}

// RecheckHook is a hook that receives, when it is added, a Server.RecheckAccess that skips unaffected clients.
type RecheckHook[Client any] interface {
	AttachRecheck(recheck func(affected func(Client) bool))
}

// TopicReserver is a hook that closes some topics to all tenants.
type TopicReserver interface {
	// IsReserved reports whether tenants may not publish to a local topic.
	IsReserved(topic string) bool
}

// DeletedSince reports whether data from the time at must not be published to a full topic, because the topic's tenant
// is deleted or newer than the data. A zero time means that the age is unknown. [Of] returns that of an mqtt.Tenants.
type DeletedSince func(topic string, at time.Time) bool

// PublishWait is like Tenant.Publish, but waits for the tenant's rates instead of failing, until ctx ends. [Of] returns
// that of an mqtt.Tenant.
type PublishWait func(ctx context.Context, pk *packets.Publish) error

type fullIDKey struct{}

// WithFullID attaches a client's full ID to a question that has its local one.
func WithFullID(ctx context.Context, clientID string) context.Context {
	return context.WithValue(ctx, fullIDKey{}, clientID)
}

// FullID returns the ID that WithFullID has attached, or "".
func FullID(ctx context.Context) string {
	id, _ := ctx.Value(fullIDKey{}).(string) // "" if there is none
	return id
}

// OwnerChecker is a hook that knows which users exist.
type OwnerChecker[Client any] interface {
	// MayReplaceSession reports whether an authenticated client may discard the offline session of another username.
	MayReplaceSession(c Client, owner string) bool
}

// CustomHooks is a marker that is added like a hook. The hooks between a true and a false one are those of a custom
// build: they can refuse what other hooks allow, but allow nothing themselves.
type CustomHooks bool

// DryRun is a list of hooks that AddHook only validates. It neither initializes nor adds them.
type DryRun []any

// CheckEachDelivery is a marker that is added like a hook. It turns on mqtt.Options.CheckACLOnDelivery.
type CheckEachDelivery struct{}

// NoSecrets is a hook whose OnACLCheck does not decide who may read a topic, so it needs no OnDeliveryCheck.
type NoSecrets interface{ KeepsNoSecrets() }
