package upgradecheck

import (
	"strings"
	"testing"
)

func TestBridgeItems(t *testing.T) {
	in := installationOf(t, `
bridges:
  - {name: file, filters: [a], file: {directory: d, name: a}}
  - {name: aws, mqtt: {addresses: ["mqtts://x-ats.iot.eu-west-1.amazonaws.com"], topics: [{filter: a, direction: both}]}}
  - {name: quota, mqtt: {addresses: ["mqtts://x-ats.iot.eu-west-1.amazonaws.com"], maximum_rate: 500, topics: [{filter: a, remote_prefix: s/}]}}
  - {name: site, mqtt: {addresses: ["mqtt://a"], topics: [{filter: a, remote_prefix: s/}, {filter: b, direction: in}]}}
`, nil)
	for i, want := range []string{"file, aws, quota, site", "aws", "site"} {
		if got, err := bridgeItems[i].find(t.Context(), in); err != nil || strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, %v; want %s", bridgeItems[i].name, got, err, want)
		}
	}
}
