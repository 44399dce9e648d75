package commands

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// inputArguments specifies which argument of a command is a file to read, and whether the following ones are too.
var inputArguments = map[string]struct {
	index    int
	repeated bool
}{
	"acl import": {index: 1}, "certs sign": {}, "config apply": {index: 1}, "config import": {index: 1, repeated: true},
	"passwd add": {}, "passwd delete": {}, "passwd generate": {}, "passwd list": {}, "passwd verify": {},
	"restore": {}, "store import": {}, "store restore": {}, "users import": {repeated: true},
}

// isInputFlag reports whether a flag names a file or directory that a command reads.
func isInputFlag(command string, f *pflag.Flag) bool {
	kind, _ := pflag.UnquoteUsage(f)
	isOutput := slices.Contains([]string{"out", "output", "config-dir"}, f.Name) || f.Name == "dir" && !strings.HasPrefix(command, "certs")
	return (kind == "file" || kind == "directory") && !isOutput
}

// findImageInputs applies config.Installation.Path to the inputs of a command. It modifies args.
func findImageInputs(cmd *cobra.Command, args []string) {
	in, command := config.InstallationOf(os.Environ()), strings.TrimPrefix(cmd.CommandPath(), "linnet ")
	if in.ImageRoot == "" || command == "serve" { // its flags are settings
		return
	}
	locate := func(paths ...string) []string {
		for i, path := range paths {
			if paths[i] = in.Path(path); paths[i] != path {
				cli.Eprintf(cmd.ErrOrStderr(), "warning: using %s, because %s is not in the working directory; make the path absolute\n", paths[i], path)
			}
		}
		return paths
	}
	if input, ok := inputArguments[command]; ok {
		for i := input.index; i < len(args) && (i == input.index || input.repeated); i++ {
			args[i] = locate(args[i])[0]
		}
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !isInputFlag(command, f) {
			return
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			_ = list.Replace(locate(list.GetSlice()...)) // any path is valid
		} else if path := locate(f.Value.String())[0]; path != f.Value.String() {
			_ = f.Value.Set(path) // any path is valid
		}
	})
}
