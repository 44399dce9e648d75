package bridges

import (
	"errors"
	"log/slog"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/tables"
)

// CheckLists validates the bridges and rules, without reading tables or connecting to anything. Each line of the error
// describes one problem and names its option.
func CheckLists(cfg *config.Config) error {
	log := slog.New(slog.DiscardHandler)
	_, ofBridges := (&Set{log: log}).Prepare(cfg)
	_, ofRules := newRules(nil, log).PrepareChange(cfg)
	return errors.Join(ofBridges, ofRules)
}

// DescribeTables returns a line about each table that is read from a file, and warnings about their contents.
func DescribeTables(cfg *config.Config) (summaries, warnings []string) { return tables.Describe(cfg) }
