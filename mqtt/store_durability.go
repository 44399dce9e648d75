package mqtt

import (
	"fmt"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// Durability specifies how safely data must be stored before it is acknowledged. It covers durable sessions
// with their subscriptions and messages, and retained messages. It has no effect without Options.Store.
type Durability byte

const (
	// DurabilityFsync: the data is on disk and survives a power failure or kernel crash.
	DurabilityFsync Durability = iota
	// DurabilityOS: the data has been passed to the operating system and survives a crash of the server.
	DurabilityOS
	// DurabilityNone: the data is stored soon, and the acknowledgement does not wait for it.
	DurabilityNone
)

// String returns "fsync", "os" or "none".
func (d Durability) String() string {
	if d > DurabilityNone {
		return fmt.Sprintf("Durability(%d)", byte(d))
	}
	return [...]string{"fsync", "os", "none"}[d]
}

func (d Durability) level() StoreLevel {
	return [...]StoreLevel{StoreSynced, StoreWritten, StoreLazy}[d]
}

// TopicDurability is the Durability of messages whose topic matches a filter.
type TopicDurability struct {
	Filter     string
	Durability Durability
}

// maximumSyncDelay is well below the time after which clients resend a message.
const maximumSyncDelay = 2 * time.Second

func (o *Options) validateDurability() error {
	if o.SyncDelay < 0 || o.SyncDelay > maximumSyncDelay {
		return fmt.Errorf("options: SyncDelay is %v; must be 0 to %v", o.SyncDelay, maximumSyncDelay)
	}
	if o.Durability > DurabilityNone {
		return fmt.Errorf("options: Durability is %d; must be DurabilityFsync, DurabilityOS or DurabilityNone", o.Durability)
	}
	for listener, d := range o.ListenerDurability {
		if d > DurabilityNone {
			return fmt.Errorf("options: ListenerDurability of %q is %d; must be DurabilityFsync, DurabilityOS or DurabilityNone", listener, d)
		}
	}
	for _, rule := range o.TopicDurability {
		if err := topics.ValidFilter(rule.Filter); err != nil {
			return fmt.Errorf("options: TopicDurability: filter %q: %w", rule.Filter, err)
		}
		if rule.Durability > DurabilityNone {
			return fmt.Errorf("options: TopicDurability of %q is %d; must be DurabilityFsync, DurabilityOS or DurabilityNone", rule.Filter, rule.Durability)
		}
	}
	return nil
}

// DurabilityOf returns the effective durability for the clients of a listener: "fsync", "os" or "none", or
// "memory" without a store. TopicDurability rules take precedence for messages.
func (s *Server) DurabilityOf(listener string) string {
	if s.options.Store == nil {
		return "memory"
	}
	return s.options.effectiveDurability(s.current.Load().listenerDurability(listener)).String()
}

func (o *Options) listenerDurability(listener string) Durability {
	if d, ok := o.ListenerDurability[listener]; ok {
		return d
	}
	return o.Durability
}

// durability returns the durability of a client's session: its listener's, or the server's.
func (c *Client) durability() Durability {
	return c.server.current.Load().listenerDurability(c.listener)
}

// effectiveDurability returns d, lowered to DurabilityOS if the store cannot guarantee more, such as a
// database server that does not sync its writes.
func (o *Options) effectiveDurability(d Durability) Durability {
	store, ok := o.Store.(SyncReporter)
	if d == DurabilityFsync && ok && !store.Synced() {
		return DurabilityOS
	}
	return d
}

// durabilityOf returns the durability for a message from a client: that of the first rule that matches the
// topic, or else the client's.
func (s *Server) durabilityOf(c *Client, topic string) Durability {
	rules := s.current.Load().TopicDurability
	for i := range rules {
		if rule := &rules[i]; topics.Match(rule.Filter, topic) {
			return rule.Durability
		}
	}
	return c.durability()
}
