// Package custom builds the whole linnet program, with its commands, configuration, users, dashboard and cluster, plus
// your own hooks. See docs/reference/embedding.md.
package custom

import (
	"cmp"
	"os"
	_ "time/tzdata" // for systems without time zones, like the container image

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/commands"
)

// Options describes a custom build.
type Options struct {
	// Name identifies the build in the output of "linnet version", for example "acme 1.2". Default: "unnamed".
	Name string

	// Hooks returns new hooks, as for mqtt.Options.Hooks. It is called for each broker that the process creates: at the
	// start, after a restart in place, when a cluster node becomes the leader, and for "linnet acl explain".
	//
	// The hooks run in order, before rules and bridges. They can refuse a login or a topic that the configuration
	// allows, by returning mqtt.Deny, false or an error. They cannot allow what it refuses.
	Hooks func() []any
}

// Main runs the command in os.Args, and exits the process.
func Main(o Options) {
	cli.Custom = cli.CustomBuild{Name: cmp.Or(o.Name, "unnamed"), Hooks: o.Hooks}
	os.Exit(commands.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
