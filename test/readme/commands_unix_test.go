//go:build unix

package readme

import (
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

func TestDeviceCommandsGuide(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Program(t, "mosquitto_sub")
	runTutorial(t, "../guides/device-commands.md", map[string]string{
		"linnet consumers add receipts": `linnet -p 127.0.0.1:1883 -ws off --admin 127.0.0.1:0 2> linnet.log &
await 'linnet status' uptime
linnet consumers add receipts`,
		// mosquitto_sub can exit before the broker has read its DISCONNECT, and a command would then be sent instead of queued.
		"send() {": `await 'linnet clients --offline' ^valve7
send() {`,
		"kill $!": `until grep -q ^cmd/ "$output"; do sleep 0.1; done; kill $!`, // the device prints after its PUBACK
	})
}
