package recorder

import "time"

// The rule of the device log: An offline client is listed for 30 days if it has logged in twice, has a session, has its
// username as its ID, or has published on a connection that lasted a minute. Any other client probably has a random ID.
// It is listed for a day if its connection lasted a minute, and otherwise for an hour if its connection or login failed.

const (
	maximumDevices = 250_000 // that are offline
	knownRetention = 30 * 24 * time.Hour
)

// tier is the clause of the rule that lists an offline client. The lowest is evicted first.
type tier uint8

const (
	failedLogin tier = iota
	failedConnection
	lastingConnection
	lastingPublisher
	knownClient
	unlisted
)

var tierLimits = [unlisted]struct {
	retention time.Duration
	entries   int
}{
	failedLogin:       {time.Hour, 100},
	failedConnection:  {time.Hour, 1000},
	lastingConnection: {24 * time.Hour, maximumDevices},
	lastingPublisher:  {knownRetention, maximumDevices},
	knownClient:       {knownRetention, maximumDevices},
}

// tier applies the rule to an offline device.
func (d *device) tier() tier {
	switch {
	case d.left.onlyRefused:
		return failedLogin
	case d.known || d.left.Session:
		return knownClient
	case !d.left.Brief && d.lastMessage != 0:
		return lastingPublisher
	case !d.left.Brief:
		return lastingConnection
	case d.left.Reason != "":
		return failedConnection
	}
	return unlisted
}

func (d *device) isExpired(now time.Time) bool {
	return d.left != nil && now.Sub(d.left.At) > tierLimits[d.tier()].retention
}
