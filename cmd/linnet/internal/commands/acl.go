package commands

import (
	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/serve"
)

func newACL(std cli.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "acl",
		Short: "Inspect ACL rules",
		Args:  cli.NoCommand,
		RunE:  cli.NameCommand,
	}
	cmd.AddCommand(access.NewExplainCommand(std, serve.ServerOptions), migrate.NewACLImport(std))
	return cmd
}
