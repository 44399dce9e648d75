package serve

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOutageSoonAfterAnother(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]func(*site){
		"restart":         (*site).restart,
		"network failure": func(s *site) { s.cut(siteDevices) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, "")
				s.wait(8 * time.Minute)
				first(s)
				s.repeat()
				s.connectAll()
				s.repeat()
				s.expectAlarms("")
				s.cut(siteDevices)
				s.repeat()
				s.expectAlarms("connections_fell")
			})
		})
	}
}
