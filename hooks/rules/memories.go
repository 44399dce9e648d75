package rules

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
)

// memories are what a rule remembers.
type memories struct {
	watched []string // the filters of the topics in latest
	named   []string // those of them that latest names in quotes, for which there is always room
	own     []string // the rule's filters if it also gets other messages; otherwise nil

	mu     sync.Mutex // held while a message is asked about
	groups shelf      // for calls and windows, by topic or by what Per gives
	latest shelf      // by topic
	due    time.Time  // no call to held becomes true on its own before this; zero: never
}

// known is what is remembered for a key. Its exported fields are stored, as JSON.
type known struct {
	key          string
	creator      *creator
	used         time.Time // by the monotonic clock
	messageBytes int       // of Last or silent, as counted against the memory budget
	calls        []memory
	silent       *lastMessage // only for a rule's silence
	changed      bool         // since it was stored
	stored       bool
	heard        bool // Last arrived during this run
	pinned       bool // it never expires

	Last     *keptMessage `json:",omitzero"`
	Panes    []pane       `json:",omitzero"` // of windows that have not ended, the oldest first
	Reported int64        `json:",omitzero"` // the last pane with which a window has ended
}

// keptMessage is what is remembered of a message.
type keptMessage struct {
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

// fit decides which parts of a message an entry stores, and accounts for them: at most
// largestRecent bytes, and no more than the memory budget allows.
func (s *shelf) fit(k *known, m *bridge.Message) (payload, properties bool) {
	size := propertiesSize(m)
	if properties = size <= largestRecent; !properties {
		size = 0
	}
	if payload = size+len(m.Payload) <= largestRecent; payload {
		size += len(m.Payload)
	}
	names := messageBytes + len(m.Topic) + len(head(m.ClientID)) + len(head(m.Username))
	if growth := names + size - k.messageBytes; size > alwaysStored && growth > 0 && !s.quota.allows(growth) {
		payload, properties, size = len(m.Payload) == 0, propertiesSize(m) == 0, 0
	}
	s.setSize(k, names+size)
	return payload, properties
}

// alwaysStored is the size of a message that an existing key stores even if the memory budget has no room.
const alwaysStored = 256

// head returns as much of a name as is stored.
func head(name string) string { return name[:min(len(name), longestTopic)] }

// keep makes a message the last one of a key. What does not fit is marked as missing, so that reading it fails.
func (s *shelf) keep(k *known, m *bridge.Message) {
	if k.Last == nil {
		k.Last = new(keptMessage)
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

// size is what fit has counted for the message.
func (k *keptMessage) size() int {
	m := bridge.Message{Properties: packets.Properties{ContentType: k.ContentType, User: k.User}}
	return messageBytes + len(k.Topic) + len(k.ClientID) + len(k.Username) + len(k.Payload) + propertiesSize(&m)
}

// read begins a reading of a copy of the message.
func (k *keptMessage) read(s *Sources) *reading {
	m := bridge.Message{
		Event: bridge.Published, At: k.At, ClientID: k.ClientID, Username: k.Username,
		Topic: k.Topic, Payload: slices.Clone(k.Payload), QoS: k.QoS, Retain: k.Retain,
	}
	m.Properties.ContentType, m.Properties.User = k.ContentType, k.User
	if k.NoProperties {
		m.OmitProperties()
	}
	in := read(&m, s)
	in.cutOff, in.noProperties, in.left = k.CutOff, k.NoProperties, MaximumSteps+len(k.Payload)
	return in
}
