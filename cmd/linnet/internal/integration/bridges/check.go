package bridges

import (
	"errors"
	"log/slog"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/tables"
	"github.com/linnetmq/linnet/hooks/rules"
)

// CheckLists validates the bridges and rules, without reading tables or connecting to anything. Each line of the error
// describes one problem and names its option. Like a reload, it skips the rules that are the same in running, which may be nil.
func CheckLists(cfg, running *config.Config) error {
	log := slog.New(slog.DiscardHandler)
	_, ofBridges := (&Set{log: log}).Prepare(cfg)
	rs := newRules(nil, log)
	if running != nil {
		rs.byName = map[string]*namedHook[config.Rule, *rules.Hook]{}
		for _, r := range running.Rules {
			rs.byName[r.Name] = &namedHook[config.Rule, *rules.Hook]{config: r, deps: depsOf(running, &r)}
		}
	}
	_, ofRules := rs.PrepareChange(cfg)
	return errors.Join(ofBridges, ofRules)
}

// DescribeTables returns a line about each table that is read from a file, and warnings about their contents.
func DescribeTables(cfg *config.Config) (summaries, warnings []string) { return tables.Describe(cfg) }
