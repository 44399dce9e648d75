package serve

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/sites"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
)

// prepareSites is the component that lists this broker's sites, and reports to the brokers whose site it is.
func prepareSites(p *plan) startFunc {
	b := p.broker
	return func() (running, error) {
		list := sites.New(b.Server, b.log)
		b.Tenants().Register(list.TenantResource())
		var stopSaving func()
		return running{
			serve: func() func() {
				stopSaving = list.Start()
				stopReports := b.bridges.WatchBacklogs(p.alarms.Active)
				return func() { stopReports(); stopSaving() }
			},
			quiesce: func() { stopSaving() },
			alarms:  []alarms.Source{list.Alarms}, metrics: []prometheus.Collector{list}, manage: list.Manage,
		}, b.AddHook(list, nil)
	}
}
