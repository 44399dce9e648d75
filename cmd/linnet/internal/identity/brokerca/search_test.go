//go:build acceptance

//acceptance:part users

package brokerca

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

func TestCertificateWorksWhileItsUserListsIt(t *testing.T) {
	t.Parallel()
	events := strings.Fields("import import import replace replace disable delete issue issue issue issue issue revoke readmit readmit restart backup restore")
	events = append(events, "revoke one", "revoke one")
	for _, seed := range need.Seeds(t, 1, 3, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := startHistory(t, ownListener)
			defer func() { h.stop() }()
			var ca apitypes.BrokerCA
			file, r := filepath.Join(t.TempDir(), "ca.pem"), rand.New(rand.NewPCG(seed, 0))
			h.call("GET /certificates/ca", "", &ca)
			h.check(os.WriteFile(file, []byte(ca.Certificate), 0o600))
			h.listeners = ownListener + fmt.Sprintf(fileListener, file) + proxiedListener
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
