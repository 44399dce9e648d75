package migration

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"slices"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// The types in this file are stored, and sent to members of other releases. Their JSON names must not change.

// SessionInfo describes a session in a conflict report or a resolution.
type SessionInfo struct {
	ClientID string   `json:"client_id"`
	Number   uint64   `json:"number,omitempty"` // see State
	Owner    string   `json:"owner,omitempty"`
	Expiry   uint32   `json:"expiry,omitempty"`
	Filters  []string `json:"filters,omitempty"` // only in a resolution: see Session.CompleteFilters

	// Only in a conflict report.
	Since        int64           `json:"since,omitempty"` // when the session was created
	Unsubscribed Unsubscribed    `json:"unsubscribed,omitempty"`
	Leaves       bool            `json:"leaves,omitempty"` // the sender is leaving
	Version      packets.Version `json:"version,omitempty"`
	ConnectedAt  int64           `json:"connected_at,omitempty"` // the client's last CONNECT
	DiscardedAt  int64           `json:"discarded_at,omitempty"` // see pendingChanges
	Ended        bool            `json:"ended,omitempty"`        // the session no longer exists
}

func (s State) info(clientID string) *SessionInfo {
	return &SessionInfo{ClientID: clientID, Number: s.Number, Owner: s.Owner, Expiry: s.Expiry}
}

func (s *SessionInfo) hasFilter(filter string) bool {
	_, has := slices.BinarySearch(s.Filters, filter)
	return has
}

func (s *SessionInfo) addressFor(owner string) Address { return Address{s.ClientID, s.Number, owner} }

// pendingChanges records a Clean Start or UNSUBSCRIBE made on the provisional session. They are applied to the
// original session when the conflict is resolved.
type pendingChanges struct {
	Owner        string       `json:"owner,omitempty"` // the owner of the provisional session at that time
	Clean        bool         `json:"clean,omitempty"` // Clean Start
	Unsubscribed Unsubscribed `json:"unsubscribed,omitempty"`
	// DiscardedAt is when the client last discarded a session. Unlike Clean, it also applies after the
	// provisional session has ended or been replaced.
	DiscardedAt int64 `json:"discarded_at,omitempty"`
}

// forOwner returns the changes that apply while the given user owns the provisional session. Changes from
// before it had an owner do not apply: the original session may belong to that user, and would have rejected
// the anonymous client.
func (p pendingChanges) forOwner(owner string) pendingChanges {
	if p.Owner != owner {
		return pendingChanges{Owner: owner}
	}
	return p
}

// Unsubscribed maps filters to the time at which a client unsubscribed from them. It is immutable.
type Unsubscribed map[string]int64

// maximumUnsubscribed limits the size of an Unsubscribed, in bytes.
const maximumUnsubscribed = 32 << 10

// with returns a copy with additional filters, up to maximumUnsubscribed.
func (u Unsubscribed) with(filters []string, at int64) Unsubscribed {
	const overhead = 8
	size := 0
	for filter := range u {
		size += len(filter) + overhead
	}
	more := make(Unsubscribed, len(u)+1)
	maps.Copy(more, u)
	for _, filter := range filters {
		if _, known := more[filter]; !known {
			if size+len(filter)+overhead > maximumUnsubscribed || topics.ValidFilter(filter) != nil {
				continue
			}
			size += len(filter) + overhead
		}
		more[filter] = at
	}
	return more
}

// Address identifies a target session.
type Address struct {
	ClientID string `json:"client_id,omitempty"`
	Number   uint64 `json:"number,omitempty"`
	// Owner is the user of the provisional session. Number alone is not enough, because a member without a
	// store reuses numbers after a restart.
	Owner string `json:"owner,omitempty"`
}

// InflightState is what the target session needs before the client can resume it: the dedup set, the
// unfinished QoS 2 flows in both directions, and a delayed Will. A large one is sent in parts.
type InflightState struct {
	Address
	Acked []byte `json:"had,omitempty"` // dedup keys, 8 bytes each

	// Only in the last part.
	TransferID   uint64    `json:"bequest,omitempty"`  // identifies the transfer, which is repeated on each new link
	LastPacketAt int64     `json:"heard_at,omitempty"` // the client's last packet
	Received     []uint16  `json:"received,omitempty"` // packet identifiers of the client's PUBLISHes that await PUBREL
	Flows        []*Flow   `json:"flows,omitempty"`
	Will         *Will     `json:"will,omitempty"`
	Extra        ExtraRoom `json:"extra,omitzero"`         // how much the merge may add to the target's queue
	ConnectedAt  int64     `json:"connected_at,omitempty"` // the client's last CONNECT; release 0.3.0 sends 0
	// Subscribes makes the CONNECT also wait for the transfer record with the subscriptions. A leaving member
	// sends that record promptly, after the messages that must be delivered first.
	Subscribes bool `json:"subscribes,omitempty"`
}

// ConnectedBefore reports whether the provisional session's last CONNECT is known to be earlier than a time.
func (s *InflightState) ConnectedBefore(at int64) bool {
	return s.ConnectedAt != 0 && s.ConnectedAt < at
}

// Flow is a QoS 2 delivery that a provisional session started.
type Flow struct {
	Order    uint64       `json:"turn"`
	PacketID uint16       `json:"packet_id"`
	Message  *FlowMessage `json:"message,omitempty"` // nil if PUBREL is due
}

// FlowMessage is the PUBLISH of a Flow.
type FlowMessage struct {
	Key        uint64   `json:"identity"` // its dedup key
	Topic      string   `json:"topic"`
	Payload    []byte   `json:"payload,omitempty"`
	Properties []byte   `json:"properties,omitempty"`
	Retain     bool     `json:"retain,omitempty"`
	IDs        []uint32 `json:"ids,omitempty"`
	ExpiresAt  int64    `json:"expires_at,omitempty"` // 0 means never
}

// Will is the delayed Will Message of a provisional session. It moves to the target session, where the
// client's return cancels it.
type Will struct {
	Connect  []byte `json:"connect"` // a CONNECT that carries the Will, without its fixed header
	Listener string `json:"listener,omitempty"`
	Remote   string `json:"remote,omitempty"`
	Due      int64  `json:"due"`
	// Interrupted means that the server ended the connection, so a Clean Start cancels the Will too.
	Interrupted bool `json:"interrupted,omitempty"`
}

// ExtraRoom is the amount by which a target session's queue may exceed its limits while it has a dedup set.
// It covers what the provisional session held and the duplicates that may be queued, so that neither
// displaces a message that the client has not received.
type ExtraRoom struct {
	Messages int   `json:"messages,omitempty"`
	Bytes    int64 `json:"bytes,omitempty"`
}

// Add increases the amounts, without overflow. Negative arguments count as 0.
func (r *ExtraRoom) Add(messages int, bytes int64) {
	r.Messages += min(max(0, messages), math.MaxInt-r.Messages)
	r.Bytes += min(max(0, bytes), math.MaxInt64-r.Bytes)
}

// Subscription is a subscription that moves to the target session.
type Subscription struct {
	Filter            string `json:"filter"`
	QoS               byte   `json:"qos,omitempty"`
	NoLocal           bool   `json:"no_local,omitempty"`
	RetainAsPublished bool   `json:"retain_as_published,omitempty"`
	ID                uint32 `json:"id,omitempty"`
}

// TransferRecord carries a message, a list of subscriptions or a barrier. It goes through the peer's queue at
// QoS 2, so it keeps its order relative to forwarded messages and is as durable as they are.
type TransferRecord struct {
	Address                      // the session that receives the subscriptions or the message
	Subscriptions []Subscription `json:"subscriptions,omitempty"`

	Topic      string              `json:"topic,omitempty"`
	Origin     string              `json:"origin,omitempty"`
	Properties []byte              `json:"properties,omitempty"`
	QoS        byte                `json:"qos,omitempty"`
	Retain     bool                `json:"retain,omitempty"`
	IDs        []uint32            `json:"ids,omitempty"`
	MessageID  linkproto.VersionID `json:"stamp,omitempty"`
	Payload    []byte              `json:"-"` // follows the JSON

	// Set by Session.Oldest, and not encoded.
	Expires clock.Instant `json:"-"`
	Size    int64         `json:"-"` // the approximate size in the peer's queue
	Shared  bool          `json:"-"` // the session got the message through a shared subscription
	Via     string        `json:"-"` // the peer that forwarded the message; "" if it was published here

	// Barrier asks the peer to reply with the same number in BarrierAck, once all members know its current
	// filters.
	Barrier    uint64 `json:"echo,omitempty"`
	BarrierAck uint64 `json:"echoed,omitempty"`
	// Quiescence marks a Barrier that is not part of a merge. HasProvisional accompanies BarrierAck, and says
	// whether the sender still has sessions to merge into the receiver's.
	Quiescence     bool `json:"census,omitempty"`
	HasProvisional bool `json:"stand_ins,omitempty"`
}

// Encode returns the payload of a linkproto.TopicTransfer message: one line of JSON, followed by Payload.
func (r *TransferRecord) Encode() []byte { return append(append(encode(r), '\n'), r.Payload...) }

// DecodeTransferRecord reverses Encode. It returns nil for a malformed record. Payload points into b.
func DecodeTransferRecord(b []byte) *TransferRecord {
	head, payload, _ := bytes.Cut(b, []byte{'\n'})
	r := &TransferRecord{Payload: payload}
	if json.Unmarshal(head, r) != nil {
		return nil
	}
	return r
}

func encode(v any) []byte {
	b, _ := json.Marshal(v) // cannot fail for strings and numbers
	return b
}
