package serve

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
)

// prepareSlowParts is the component that reports a slow store, CPU or target.
func prepareSlowParts(p *plan) startFunc {
	return func() (running, error) {
		cpu, store := new(alarms.CPU), &stores.Speed{Store: p.store}
		return running{
			serve:  func() func() { return cpu.Watch(store.Sample) },
			alarms: []alarms.Source{cpu.Alarms, cpu.PauseAlarms, store.Alarms, bridges.LagAlarms(p.broker.bridges, p.broker.rules)},
		}, nil
	}
}
