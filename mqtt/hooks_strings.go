package mqtt

import (
	"strings"

	"github.com/linnetmq/linnet/packets"
)

// The strings of a decoded PUBLISH point into the read buffer, which is reused. Hook authors expect strings
// to be immutable, so hooks get copies.

// seesMessages reports whether any hook receives incoming PUBLISH packets.
func (set *hookSet) seesMessages() bool {
	return set.onPublish != nil || set.onPublished != nil || set.onRouted != nil ||
		set.onSelectSubscribers != nil || set.onRetainMessage != nil
}

// decodeForHooks decodes a packet whose strings may be kept.
func decodeForHooks(first byte, body []byte, v packets.Version) (packets.Packet, error) {
	pk, err := packets.Decode(first, body, v)
	if p, ok := pk.(*packets.Publish); ok && err == nil {
		p.Topic = strings.Clone(p.Topic)
		copyStrings(&p.Properties)
	}
	return pk, err
}

// copyStrings replaces the strings in the properties of a PUBLISH with copies, using at most one allocation.
func copyStrings(p *packets.Properties) {
	size := len(p.ContentType) + len(p.ResponseTopic)
	for _, u := range p.User {
		size += len(u.Key) + len(u.Value)
	}
	if size == 0 {
		return
	}
	var all strings.Builder
	all.Grow(size)
	copied := func(s string) string {
		all.WriteString(s)
		return all.String()[all.Len()-len(s):]
	}
	p.ContentType, p.ResponseTopic = copied(p.ContentType), copied(p.ResponseTopic)
	for i, u := range p.User {
		p.User[i] = packets.UserProperty{Key: copied(u.Key), Value: copied(u.Value)}
	}
}
