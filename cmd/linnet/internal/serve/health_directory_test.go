package serve

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
)

func TestStartWithANewDataDirectory(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(*site){
		"the fleet is refused until it has users": func(s *site) {
			s.repeat(s.connectAll)
			s.expectAlarms("new_data_directory")
			s.restart()
			s.repeat(s.connectAll)
			s.call("GET /alarms", "", filepath.Base(s.dir)+" is new")
			s.setUsers(0)
			s.reload()
			s.connect(0)
		},
		"one scanner":     func(s *site) { s.repeat(func() { s.login(200, "a", "a", "guess"); s.login(200, "b", "b", "guess") }) },
		"later scanners":  func(s *site) { s.wait(3 * time.Minute); s.repeat(s.connectAll) },
		"single attempts": func(s *site) { s.connectAll(); s.repeat() },
		"a used store":    func(s *site) { s.app("scada").Close(); s.restart(); s.repeat(s.connectAll) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, "")
				s.stop()
				s.disk = bridgetest.NewDisk()
				s.setUsers(siteDevices)
				s.start()
				run(s)
				s.expectAlarms("")
			})
		})
	}
}
