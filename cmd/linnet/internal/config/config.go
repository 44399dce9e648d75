package config

import (
	"slices"
	"time"
)

// Config holds all settings of a broker process. Default and Parse create one. The tables in keys*.go
// document each field.
type Config struct {
	DataDir         string
	ShutdownTimeout time.Duration
	RestartSpread   time.Duration
	RuntimeChanges  bool
	Listeners       []Listener
	Access          Access
	Admin           Admin
	Capabilities    Capabilities
	Limits          Limits
	Sessions        Sessions
	Queues          Queues
	Store           Store
	Backups         Backups
	Tenants         Tenants
	History         []MessageHistory
	Consumers       []ConsumerGroup
	Delayed         Delayed
	Cluster         Cluster
	Notices         Notices
	EMQX            EMQX
	Sparkplug       bool
	Webhooks        []Webhook
	Bridges         []Bridge
	Payloads        []Payload
	Tables          []Table
	Rules           []Rule
	Sources         []Source
	Mail            Mail // for alarms
	AlarmWebhook    AlarmWebhook
	SubscriberLag   time.Duration // for alarms
	Tracing         Tracing
	Metrics         Metrics
	Sys             Sys
	Log             Log
	Profile         Profile

	// Workers is hmq's number of workers, from a flag or hmq's file. It is a hint
	// that nothing depends on.
	Workers int

	// FileName names the file it was read from; "" if there is none, or it is another broker's.
	FileName string
	// Imported is nil if the file is Linnet's or there is none.
	Imported *Imported

	copies    map[string]string // see WithCopies
	own       *ownFiles         // nil before WithCommitted
	pending   pendingListeners
	text      *fileText        // see Text; a pointer, so that printing a Config shows no secrets
	environ   *[]string        // the variables that were applied on top of text
	positions map[string]Place // where each path was given
	tagged    []string         // the settings and entries that use envTag, as in StoredChange.ID
	stored    storedState
	placement placement

	awaitsRestart bool // Keep has replaced values of the file
}

// Access configures authentication and authorization.
type Access struct {
	Anonymous    string // "": Loopback as long as no users are defined, else Nobody
	PasswordFile string
	ACLFile      string
	LedgerFile   string
	UserDatabase bool   // the built-in one is enabled
	ClientIDs    string // pattern of the client IDs that a user may have; "" allows all
	// InitialUsersFile is imported once, into an empty user database.
	InitialUsersFile string
	// PartialSubscriptions grants filters even if a client may receive only part of what they match.
	PartialSubscriptions bool
	// RememberKey protects the stored cache of verified passwords. Without it, nothing is stored.
	RememberKey Secret

	PostgreSQL, MySQL SQLUsers
	Redis             RedisUsers
	HTTP              HTTPUsers
	LDAP              LDAP
	JWT               Tokens
	Order             Order
	DynamicSecurity   DynamicSecurity
}

// DefinesUsers reports whether files, databases or certificates define users, so that a username must be
// authenticated.
func (c *Config) DefinesUsers() bool {
	if slices.Contains(c.Access.Order.Users, None) {
		return c.HasCertificateUsers()
	}
	return len(c.UserFiles()) > 0 || c.Access.UserDatabase || len(c.Access.Databases()) > 0 || c.HasCertificateUsers()
}

// UserFiles returns the files that define users, without duplicates.
func (c *Config) UserFiles() []string {
	files := []string{c.Access.PasswordFile, c.Access.LedgerFile}
	for i := range c.Listeners {
		if own := c.Listeners[i].PasswordFile; !slices.Contains(files, own) {
			files = append(files, own)
		}
	}
	return slices.DeleteFunc(files, func(f string) bool { return f == "" })
}

// HasCertificateUsers reports whether a listener takes usernames from the client certificates of another CA.
func (c *Config) HasCertificateUsers() bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.TLS.HasForeignIdentities() })
}

// UsesInternalCA reports whether a listener needs the broker's CA.
func (c *Config) UsesInternalCA() bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.TLS.IsInternal() || l.TLS.TrustsInternalCA() })
}

// Notices configures the presence events that are published when clients connect and disconnect.
type Notices struct {
	Enabled                  bool
	QoS                      byte
	Retain                   bool
	Username, Remote, Reason bool
}

// Webhook is an HTTP address that events are posted to.
type Webhook struct {
	Name       string
	URL        string
	Events     []string // none: all
	Filters    []string // of topics whose messages are posted
	Secret     Secret   // signs batches
	Header     Secret   // "Name: value"
	TLS        ClientTLS
	QueueSize  int
	BatchSize  int
	BatchDelay time.Duration
	Attempts   int
}

// Tracing says where OpenTelemetry spans of messages go; without an endpoint
// there are none.
type Tracing struct {
	Endpoint string // URL
	Ratio    float64
	Filters  []string // of topics; none: all
	Header   Secret   // "Name: value"
	TLS      ClientTLS
	Service  string
}

// Metrics says what is counted besides the broker's own metrics.
type Metrics struct {
	Topics []string // filters whose messages are counted
}

// Capabilities are limits named as in the specification. Where 0 makes no sense
// as a value, it means no limit.
type Capabilities struct {
	MaximumSessionExpiryInterval    time.Duration // 0: never
	MaximumMessageExpiryInterval    time.Duration // 0: never
	DefaultRetainedExpiry           time.Duration // 0: never
	MaximumRetainedMessages         int
	MaximumRetainedPayloadSize      int
	ReceiveMaximum                  uint16
	InitialInflight                 uint16
	MaximumInflight                 uint16
	MaximumQoS                      byte
	MaximumPacketSize               uint32
	MaximumPayloadSize              uint32 // 0: as the packet allows
	TopicAliasMaximum               uint16
	RetainAvailable                 bool
	WildcardSubscriptionAvailable   bool
	SubscriptionIdentifierAvailable bool
	SharedSubscriptionAvailable     bool
	ExclusiveSubscriptionAvailable  bool
	ControlTopicsReserved           bool
	MinimumProtocolVersion          string        // "3.1", "3.1.1", "5.0"
	ServerKeepAlive                 time.Duration // 0: what clients ask for
	AssignedClientIDPrefix          string
	ResponseInformation             string
	ServerReference                 string
	Compatibilities                 Compatibilities
}

// Compatibilities are deviations some clients need.
type Compatibilities struct {
	ObscureNotAuthorized     bool
	PassiveClientDisconnect  bool
	AlwaysReturnResponseInfo bool
	RestoreSysInfo           bool
	MosquittoSys             bool
	LongClientIDs            bool
	RefuseEmptyClientIDs     bool
	RefuseLongKeepAlive      bool
}

// Limits protect the broker. Unless noted otherwise, 0 means no limit.
type Limits struct {
	ConnectionsPerUser     int
	ConnectionsPerAddress  int
	ConnectionsPerListener int
	Connects               Rate     // per address
	Messages               Rate     // per client
	Bytes                  Rate     // per client
	ClientRates            []string // see ParseClientRate
	TooFast                string
	TopicLevels            int
	TopicBytes             int
	RefusedFilters         []string
	Flapping               Flapping

	MaximumClients             int64 // 0: none
	MaximumSubscriptions       int   // per client
	MaximumHistoryTopics       int
	MemoryBudget               int64 // bytes, 0: auto
	ConnectTimeout             time.Duration
	MaximumConnectPacketSize   uint32
	MaximumClientWritesPending int32
	ReadBufferSize             int
	WriteBufferSize            int
	Batching                   bool
}

// What happens to clients that publish faster than their rate.
const (
	Throttle   = "throttle"
	Reject     = "reject"
	Disconnect = "disconnect"
)

// Rate is an average per second; 0 means no limit. Burst is how much may come
// at once; 0 means one second's worth.
type Rate struct{ PerSecond, Burst int64 }

// Flapping temporarily bans clients that connect more than Count times in a
// Window; 0 disables it.
type Flapping struct {
	Count       int
	Window, Ban time.Duration
}

// Sessions configures session behavior.
type Sessions struct {
	OpenToAnyUser bool
	// ReplaceableWithoutACL lets any user discard another's session while no user is restricted. It is not a setting: the Home
	// Assistant app sets it, because its owner cannot run a command to delete a session.
	ReplaceableWithoutACL bool
	SharedStrategy        string
	RetryInterval         time.Duration // 0: never
	ResendExpired         bool
	// WillRestartDelay is how long clients may take to return after a restart.
	WillRestartDelay time.Duration
}

// Queues limits the messages queued for clients.
type Queues struct {
	MaximumMessages             int
	MaximumBytes                int64
	MaximumDurableQueueMessages int
	MaximumDurableQueueBytes    int64
	MaximumDurableQueueAge      time.Duration
	TotalMaximumMessages        int64
	Policy                      string
	QoS0                        bool
}

// The engines of a store, and the durabilities.
const (
	Pebble = "pebble"
	Bolt   = "bolt"
	Badger = "badger"
	Redis  = "redis"
	None   = "none"

	Fsync = "fsync"
	OS    = "os"
)

// Store configures persistence, and the durability that acknowledgments wait for.
type Store struct {
	Engine     string
	Durability string
	SyncDelay  time.Duration
	Announce   bool
	Maximum    int64 // bytes, 0: no bound
	Topics     []TopicDurability
	RedisURL   Secret
	RedisName  string // prefix of the keys
	// MosquittoDB is the file that a new store is initialized from, "" for none.
	MosquittoDB string
	// FromComqttFlag is set if comqtt's -storage-way has selected the engine.
	FromComqttFlag bool
}

// TakesRedisAsItIs reports whether the store's settings are another broker's, which has no durability levels. The level
// is then the highest that the Redis server gives.
func (c *Config) TakesRedisAsItIs() bool { return c.Imported != nil || c.Store.FromComqttFlag }

// Cluster configures the replication of the store to other nodes. It is off without an Address or Join.
type Cluster struct {
	Address   string // host:port at which the others reach it
	Listen    string // "": Address
	Machines  []string
	Join      []string // of an edge node: where to find the data nodes
	AllowJoin bool
	Shed      string // ShedNever, ShedBusy or ShedAlways
	CertFile  string // "": none, for nodes that share one host
	KeyFile   string
	CAFile    string
}

// TopicDurability is the durability of messages whose topic matches a filter.
type TopicDurability struct{ Filter, Durability string }

// Sys configures the $SYS topics.
type Sys struct{ Interval time.Duration } // 0: off

// Log says what is logged and where.
type Log struct {
	Level          string
	Format         string // "": text on a terminal, else json
	Output         string // stderr, file, both, off; "": file if there is one, else stderr
	File           string
	MaximumSize    int64 // bytes
	MaximumAge     time.Duration
	MaximumBackups int
	Compress       bool
}

// Profile names files for profiles of the whole run.
type Profile struct{ CPUFile, MemoryFile string }

// Default is the configuration without any file, variable or flag: MQTT on port
// 1883 and over WebSocket on port 8083.
func Default() *Config {
	c := &Config{positions: map[string]Place{}}
	c.keys().reset()
	return c
}
