package rules

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// ruleState is the state of a rule that uses stateful functions, a window or latest().
type ruleState struct {
	watched []string // the filters for the topics in latest
	named   []string // the watched topics that latest() names as literals; exempt from the limits
	own     []string // the rule's filters if it also gets other messages; otherwise nil

	mu     sync.Mutex // held while a message is evaluated
	groups stateTable // for calls and windows, keyed by topic or by the result of Per
	latest stateTable // by topic
	due    time.Time  // no call to held becomes true on its own before this; zero: never
}

// entry is the state for one key. Its exported fields are stored as JSON, so their names must not change.
type entry struct {
	key          string
	creator      *creator
	tenant       *mqtt.Tenant // whom it is charged to, or nil
	used         time.Time    // by the monotonic clock
	messageBytes int          // of Last or silent, as counted against the memory budget
	calls        []callState
	silent       *lastMessage // only for a rule's silence
	changed      bool         // since it was stored
	stored       bool
	heard        bool // Last arrived during this run
	unattributed bool // it was restored without any sign of its tenant
	pinned       bool // it is never evicted

	// Tenant is the ID of its tenant, severalTenants, or "".
	Tenant   string         `json:",omitzero"`
	Last     *storedMessage `json:",omitzero"`
	Panes    []pane         `json:",omitzero"` // of windows that have not ended, the oldest first
	Reported int64          `json:",omitzero"` // the last pane of the most recently ended window
}

// storedMessage is the stored copy of a message. Its JSON field names must not change.
type storedMessage struct {
	At                                     time.Time
	Expires                                time.Time `json:",omitzero"` // of a retained message
	Topic, ClientID, Username, ContentType string
	Payload                                []byte
	User                                   []packets.UserProperty `json:",omitzero"`
	QoS                                    byte
	Retain                                 bool
	CutOff                                 bool // the payload is missing
	NoProperties                           bool `json:",omitzero"` // the properties are missing
}

// messageBytes is the estimated memory of a stored message without its strings and its payload.
const messageBytes = 300

// fit decides which parts of a message an entry stores, and charges them to the quota: at most maxSampleBytes
// bytes, and no more than the memory budget allows.
func (s *stateTable) fit(k *entry, m *bridge.Message) (payload, properties bool) {
	size := propertiesSize(m)
	if properties = size <= maxSampleBytes; !properties {
		size = 0
	}
	if payload = size+len(m.Payload) <= maxSampleBytes; payload {
		size += len(m.Payload)
	}
	names := messageBytes + len(m.Topic) + len(head(m.ClientID)) + len(head(m.Username))
	if growth := names + size - k.messageBytes; size > alwaysStored && growth > 0 && !s.quota.allows(k.tenant, growth) {
		payload, properties, size = len(m.Payload) == 0, propertiesSize(m) == 0, 0
	}
	s.setSize(k, names+size)
	return payload, properties
}

// alwaysStored is the size of a message that an existing key stores even if the memory budget has no room.
const alwaysStored = 256

// head truncates a name to the length that is stored.
func head(name string) string { return name[:min(len(name), maxKeyBytes)] }

// storeLast stores a message as the last one of a key. Parts that do not fit are marked as missing, so that
// reading them fails.
func (s *stateTable) storeLast(k *entry, m *bridge.Message) {
	if k.Last == nil {
		k.Last = new(storedMessage)
	}
	last := k.Last
	payload, properties := s.fit(k, m)
	last.At, last.QoS, last.Retain, last.Expires = m.At, m.QoS, m.Retain, time.Time{}
	last.CutOff, last.NoProperties = !payload, !properties
	if seconds := m.Properties.MessageExpiryInterval; seconds > 0 && m.Retain {
		from := m.At
		if from.IsZero() { // a retained message, with what is left of its interval
			from = time.Now()
		}
		last.Expires = from.Add(time.Duration(seconds) * time.Second)
	}
	copyText(&last.Topic, m.Topic)
	copyText(&last.ClientID, head(m.ClientID))
	copyText(&last.Username, head(m.Username))
	if !payload || cap(last.Payload) > 2*len(m.Payload)+64 {
		last.Payload = nil
	}
	if payload {
		last.Payload = append(last.Payload[:0], m.Payload...)
	}
	copyText(&last.ContentType, head(m.Properties.ContentType)) // the payload may need it to be decoded
	if last.User = nil; !properties {
		return
	}
	for _, p := range m.Properties.User {
		last.User = append(last.User, packets.UserProperty{Key: strings.Clone(p.Key), Value: strings.Clone(p.Value)})
	}
}

func copyText(to *string, text string) {
	if *to != text {
		*to = strings.Clone(text)
	}
}

// size returns the size that fit has charged for the message.
func (k *storedMessage) size() int {
	m := bridge.Message{Properties: packets.Properties{ContentType: k.ContentType, User: k.User}}
	return messageBytes + len(k.Topic) + len(k.ClientID) + len(k.Username) + len(k.Payload) + propertiesSize(&m)
}

// newContext returns an evaluation context for a copy of the message.
func (k *storedMessage) newContext(s *Sources) *evalContext {
	m := bridge.Message{
		Event: bridge.Published, At: k.At, ClientID: k.ClientID, Username: k.Username,
		Topic: k.Topic, Payload: slices.Clone(k.Payload), QoS: k.QoS, Retain: k.Retain,
	}
	m.Properties.ContentType, m.Properties.User = k.ContentType, k.User
	if k.NoProperties {
		m.OmitProperties()
	}
	in := contextFor(&m, s)
	in.cutOff, in.noProperties, in.stepsLeft = k.CutOff, k.NoProperties, MaximumSteps+len(k.Payload)
	return in
}
