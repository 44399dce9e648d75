package testkit

import (
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/packets"
)

// The versions a behaviour is shown for.
var (
	AllVersions      = []packets.Version{packets.V31, packets.V311, packets.V5}
	Versions3        = []packets.Version{packets.V31, packets.V311}
	VersionsSince311 = []packets.Version{packets.V311, packets.V5} // since 3.1.1
	Versions5        = []packets.Version{packets.V5}
)

// InVersions runs f for each version, in parallel and in fake time.
func InVersions(t *testing.T, versions []packets.Version, f func(t *testing.T, v packets.Version)) {
	t.Helper()
	t.Parallel()
	for _, v := range versions {
		t.Run(v.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { f(t, v) })
		})
	}
}

// OverVersions runs a test with clients of MQTT 3.1.1 and of MQTT 5.0.
func OverVersions(t *testing.T, f func(t *testing.T, v packets.Version)) {
	t.Helper()
	OverTheseVersions(t, VersionsSince311, f)
}

func OverTheseVersions(t *testing.T, versions []packets.Version, f func(t *testing.T, v packets.Version)) {
	t.Helper()
	for _, v := range versions {
		t.Run(v.String(), func(t *testing.T) {
			t.Parallel()
			f(t, v)
		})
	}
}
