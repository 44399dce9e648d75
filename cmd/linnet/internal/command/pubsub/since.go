package pubsub

import (
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// requestHistory makes the subscriptions request history: with a User Property or, in MQTT 3, with a prefix.
func (f *subFlags) requestHistory(props *packets.Properties, v packets.Version) error {
	if f.since == "" {
		return nil
	}
	since := timetext.Portable(f.since) // in UTC, because the sign of a time zone would be a wildcard
	if _, err := mqtt.ParseHistoryQuery(since, time.Now()); err != nil {
		return cli.Usagef("flag --since: %w", err)
	}
	if v == packets.V5 {
		props.User = append(props.User, packets.UserProperty{Key: mqtt.HistoryProperty, Value: since})
		return nil
	}
	f.prefix = "$history/" + since + "/"
	return nil
}

// timeOf returns the publish time of a message from history, and the current time for others.
func (f *subFlags) timeOf(pk *packets.Publish) time.Time {
	if user := pk.Properties.User; f.since != "" && len(user) > 0 && user[0].Key == mqtt.HistoryTimeProperty {
		if at, err := time.Parse(time.RFC3339, user[0].Value); err == nil {
			return at.Local()
		}
	}
	return time.Now()
}
