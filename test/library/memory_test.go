package library

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

func TestLoginsWith64ThreadsStayWithinTheMemoryLimit(t *testing.T) {
	need.Linux(t, "/proc")
	need.FullRun(t)
	for name, limit := range map[string]int{"Helm chart": 1024, "small board": 128} {
		t.Run(name, func(t *testing.T) {
			clients := make([]*mqtttest.Client, 100)
			in := startProgram(t, program.Linnet(t), len(clients), "GOMAXPROCS=64", fmt.Sprintf("GOMEMLIMIT=%dMiB", limit*9/10))
			for i := range clients {
				clients[i] = in.sendConnect(t, fmt.Sprint("u", i))
			}
			for _, c := range clients {
				expectAccepted(t, c)
			}
			status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", in.Process.Process.Pid))
			check(t, err)
			mebibytes := func(field string) (n int) {
				_, rest, _ := strings.Cut(string(status), field+":")
				_, err := fmt.Sscan(rest, &n)
				check(t, err)
				return n >> 10
			}
			peak := mebibytes("VmHWM") - mebibytes("RssFile") // the kernel can evict the executable's pages
			if t.Logf("peak: %d MiB", peak); peak >= limit {
				t.Errorf("the limit is %d MiB", limit)
			}
		})
	}
}
