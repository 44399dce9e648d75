//go:build acceptance

//acceptance:part users

package brokerca

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

func TestCertificateWorksWhileItsUserListsIt(t *testing.T) {
	t.Parallel()
	events := strings.Fields("import import import replace replace disable delete issue issue issue issue issue revoke readmit readmit restart backup restore")
	events = append(events, "revoke one", "revoke one")
	for _, seed := range need.Seeds(t, 1, 3, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h, r := startHistory(t, ownListener), rand.New(rand.NewPCG(seed, 0))
			defer func() { h.stop() }()
			h.useAllListeners()
			for len(h.devices) == 0 {
				h.play(r, "import")
				h.play(r, "issue")
			}
			h.restart("backup")
			for _, i := range r.Perm(len(events)) {
				t.Log(events[i])
				h.play(r, events[i])
				h.verify()
			}
		})
	}
}
