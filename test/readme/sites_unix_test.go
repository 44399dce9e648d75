//go:build unix

package readme

import (
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

func TestRemoteSitesGuide(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Program(t, "mosquitto_rr")
	runTutorial(t, "../guides/remote-sites.md", map[string]string{
		// The test's own checks: the site has returned with its new password, and the reading has kept its time.
		"linnet backup": `linnet pub -p 1884 -q 1 -t tele/pump17 -m rotated
await 'linnet history export north/tele/pump17 --csv --data center' rotated
IFS=, read -r at _ _ _ _ _ _ published < <(linnet history export north/tele/pump17 --csv --data center | grep ,41.5,)
[[ ${published%.*} < ${at%.*} ]]
linnet backup`,
	})
}
