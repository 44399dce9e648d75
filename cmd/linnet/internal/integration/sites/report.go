package sites

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// A report consists of User Properties on the bridge's state message, so that every broker accepts it. The first is
// always present. docs/guides/remote-sites.md specifies them.
const (
	queuedProperty    = "linnet-queued"
	bytesProperty     = "linnet-queued-bytes"
	rateProperty      = "linnet-rate"
	remainingProperty = "linnet-remaining"
	alarmsProperty    = "linnet-alarms"
	onDemandProperty  = "linnet-on-demand"

	maximumAlarms    = 20
	maximumAlarmName = 40
)

// Properties encodes a report, without its time.
func Properties(r *apitypes.SiteReport) []packets.UserProperty {
	user := []packets.UserProperty{{Key: queuedProperty, Value: strconv.FormatInt(r.Queued, 10)}}
	add := func(key, value string) {
		if value != "" && value != "0" && value != "false" {
			user = append(user, packets.UserProperty{Key: key, Value: value})
		}
	}
	add(bytesProperty, strconv.FormatInt(r.QueuedBytes, 10))
	add(rateProperty, strconv.FormatFloat(r.BacklogRate, 'f', -1, 64))
	add(remainingProperty, strconv.FormatInt(r.RemainingSeconds, 10))
	add(alarmsProperty, strings.Join(r.Alarms[:min(len(r.Alarms), maximumAlarms)], " "))
	add(onDemandProperty, strconv.FormatBool(r.OnDemand))
	return user
}

// parseReport returns nil if there is no report. Any client can send one, so it ignores invalid values.
func parseReport(user []packets.UserProperty) *apitypes.SiteReport {
	if !slices.ContainsFunc(user, func(u packets.UserProperty) bool { return u.Key == queuedProperty }) {
		return nil
	}
	r := &apitypes.SiteReport{At: time.Now()}
	for _, u := range user {
		switch u.Key {
		case queuedProperty:
			r.Queued = int64(parseNumber(u.Value))
		case bytesProperty:
			r.QueuedBytes = int64(parseNumber(u.Value))
		case rateProperty:
			r.BacklogRate = parseNumber(u.Value)
		case remainingProperty:
			r.RemainingSeconds = int64(min(parseNumber(u.Value), math.MaxInt32))
		case alarmsProperty:
			r.Alarms = parseAlarms(u.Value)
		case onDemandProperty:
			r.OnDemand = u.Value == "true"
		}
	}
	return r
}

// parseNumber returns 0 for anything that is negative, or too large for JSON's integers.
func parseNumber(text string) float64 {
	if n, err := strconv.ParseFloat(text, 64); err == nil && n > 0 && n < 1<<53 {
		return n
	}
	return 0
}

func parseAlarms(text string) (names []string) {
	for name := range strings.FieldsSeq(text) {
		isName := len(name) <= maximumAlarmName && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
		if isName && len(names) < maximumAlarms {
			names = append(names, strings.Clone(name))
		}
	}
	return names
}
