package released

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Commands describes a command, its subcommands, and their flags.
func Commands(root *cobra.Command) []string {
	all := facts{}
	all.command(root)
	return all.sorted()
}

func (f facts) command(cmd *cobra.Command) {
	path := cmd.CommandPath()
	f.add(path)
	for _, alias := range cmd.Aliases {
		f.add(path + " alias " + alias)
	}
	flag := func(flag *pflag.Flag) { f.flag(path, flag) }
	cmd.LocalFlags().VisitAll(flag)
	cmd.InheritedFlags().VisitAll(flag)
	for _, below := range cmd.Commands() {
		f.command(below)
	}
}

func (f facts) flag(path string, flag *pflag.Flag) {
	name := path + " --" + flag.Name
	f.add(fmt.Sprintf("%s %s = %q", name, flag.Value.Type(), flag.DefValue))
	if flag.Shorthand != "" {
		f.add(name + " -" + flag.Shorthand)
	}
	if flag.NoOptDefVal != "" {
		f.add(fmt.Sprintf("%s alone = %q", name, flag.NoOptDefVal))
	}
}
