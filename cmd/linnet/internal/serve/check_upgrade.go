package serve

import (
	"context"
	"errors"
	"net/url"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/serve/upgradecheck"
)

// LocalGet sends a GET request to the broker that is running with a data directory, and decodes the response.
type LocalGet func(ctx context.Context, dataDir, path string, query url.Values, out any) error

// CheckUpgrade is CheckConfig, and also prints what this release changes for an installation of an earlier one, and
// the list of differences.
func CheckUpgrade(ctx context.Context, std cli.Streams, name string, environ []string, get LocalGet, o CheckOptions) error {
	p, err := checkConfig(std, name, environ)
	if err != nil {
		return err
	}
	p.inspectUpgrade(ctx, std, get)
	return p.printDifferences(std, o)
}

func (p *plan) inspectUpgrade(ctx context.Context, std cli.Streams, get LocalGet) {
	report := upgradecheck.Run(ctx, &upgradecheck.Installation{
		Config: p.config,
		Get: func(ctx context.Context, path string, query url.Values, out any) error {
			return get(ctx, p.config.DataDir, path, query, out)
		},
	})
	for _, line := range report.Changes {
		cli.Eprintf(std.Err, "upgrade: %s\n", line)
	}
	for _, line := range report.Uninspected {
		cli.Eprintf(std.Err, "not inspected: %s\n", line)
	}
	for _, line := range report.Blockers {
		p.report(errors.New("upgrade: " + line))
	}
}
