package serve

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// keepListenerIDs applies the recorded default IDs to the result of loading a configuration.
func keepListenerIDs(cfg *config.Config, loadErr error) (*config.Config, error) {
	datadir.KeepListenerIDs(cfg)
	return cfg, loadErr
}

// prepareListenerIDs is the component that records the listeners' default IDs, once they are in effect.
func prepareListenerIDs(p *plan) startFunc {
	record := func(cfg *config.Config) {
		if p.dataDir == nil {
			return
		}
		if err := p.dataDir.RecordListenerIDs(cfg); err != nil {
			p.log.Warn("cannot record the default IDs of the listeners; give each an id before you insert or remove one", "err", err)
		}
	}
	return func() (running, error) {
		record(p.config)
		return running{reload: func(next *config.Config) (change, error) {
			return change{commit: neverFails(func() { record(next) })}, nil
		}}, nil
	}
}
