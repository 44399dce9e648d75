package commands

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
)

// newVersion creates "linnet version".
func newVersion(std cli.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cmdline.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintf(std.Out, "linnet %s %s %s/%s%s\n", cli.Release(), runtime.Version(), runtime.GOOS, runtime.GOARCH, cli.BuildSuffix())
			return err
		},
	}
}
