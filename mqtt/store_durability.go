package mqtt

import (
	"fmt"

	"github.com/linnetmq/linnet/topics"
)

// Durability says how safely data must be stored before the acknowledgement
// that promises to keep it is sent. That covers messages for sessions that
// outlive their connection, retained messages, sessions and their
// subscriptions. It has no effect without Options.Store.
type Durability byte

const (
	// DurabilityFsync: it is on the disk and survives a crash of the machine.
	DurabilityFsync Durability = iota
	// DurabilityOS: it is handed to the operating system and survives a crash
	// of the server.
	DurabilityOS
	// DurabilityNone: it is stored soon; the acknowledgement waits for nothing.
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

func (o *Options) validateDurability() error {
	if o.Durability > DurabilityNone {
		return fmt.Errorf("options: Durability is %d, want DurabilityFsync, DurabilityOS or DurabilityNone", o.Durability)
	}
	for listener, d := range o.ListenerDurability {
		if d > DurabilityNone {
			return fmt.Errorf("options: ListenerDurability of %q is %d, want DurabilityFsync, DurabilityOS or DurabilityNone", listener, d)
		}
	}
	for _, rule := range o.TopicDurability {
		if err := topics.ValidFilter(rule.Filter); err != nil {
			return fmt.Errorf("options: TopicDurability: filter %q: %w", rule.Filter, err)
		}
		if rule.Durability > DurabilityNone {
			return fmt.Errorf("options: TopicDurability of %q is %d, want DurabilityFsync, DurabilityOS or DurabilityNone", rule.Filter, rule.Durability)
		}
	}
	return nil
}

// DurabilityOf returns, in a word, what an acknowledgement to a listener's
// clients waits for when it promises to keep something: "fsync", "os" or "none",
// and "memory" without a store. TopicDurability rules take precedence.
func (s *Server) DurabilityOf(listener string) string {
	if s.options.Store == nil {
		return "memory"
	}
	return s.effectiveDurability(s.listenerDurability(listener)).String()
}

func (s *Server) listenerDurability(listener string) Durability {
	if d, ok := s.options.ListenerDurability[listener]; ok {
		return d
	}
	return s.options.Durability
}

// durability is what applies to a client's session: that of its listener, or
// the server's.
func (c *Client) durability() Durability {
	if c.isLink() {
		return c.server.members.durability
	}
	return c.server.listenerDurability(c.listener)
}

// strictestDurability is that of the listener which promises most.
func (o *Options) strictestDurability() Durability {
	strictest := o.Durability
	for _, d := range o.ListenerDurability {
		strictest = min(strictest, d)
	}
	return strictest
}

// effectiveDurability is d, or DurabilityOS if the store itself promises no more: it may be
// in a server that does not sync what it is given.
func (s *Server) effectiveDurability(d Durability) Durability {
	store, says := s.options.Store.(interface{ Synced() bool })
	if d == DurabilityFsync && says && !store.Synced() {
		return DurabilityOS
	}
	return d
}

// durabilityOf is what applies to a message from a client: the first rule that
// matches the topic, or the client's.
func (s *Server) durabilityOf(c *Client, topic string) Durability {
	for i := range s.options.TopicDurability {
		if rule := &s.options.TopicDurability[i]; topics.Match(rule.Filter, topic) {
			return rule.Durability
		}
	}
	return c.durability()
}
