// Command manpage writes a man page for each command into DIR/man1, and their bash completion to
// DIR/linnet.bash: "manpage DIR VERSION DATE".
package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/command/commands"
)

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: manpage DIR VERSION DATE")
		os.Exit(2)
	}
	if err := write(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		fmt.Fprintln(os.Stderr, "manpage:", err)
		os.Exit(1)
	}
}

// rootSections is the Markdown that follows the description in linnet(1).
const rootSections = `

# EXIT STATUS
0 on success, 1 on failure, 2 on a usage error, 3 if the command finished but its result is incomplete.

# FILES
*/etc/linnet/linnet.yaml* is the service's configuration file (optional), and */var/lib/linnet* is its data directory.

# MANUAL
A running broker serves its manual at ` + "`http://127.0.0.1:8081/docs/`."

// write generates the files. They depend only on its arguments and the commands.
func write(dir, version, date string) error {
	day, err := time.Parse(time.DateOnly, date)
	if err != nil {
		return err
	}
	root := commands.All()
	if err := root.GenBashCompletionFileV2(filepath.Join(dir, "linnet.bash"), true); err != nil {
		return err
	}
	pages := filepath.Join(dir, "man1")
	if err := os.MkdirAll(pages, 0o700); err != nil {
		return err
	}
	escapeHelp(root, map[*pflag.Flag]bool{})
	root.Long += rootSections
	return doc.GenManTree(root, &doc.GenManHeader{Date: &day, Source: "Linnet " + version, Manual: "Linnet Manual"}, pages)
}

// escapeHelp prepares the help of a command and its subcommands, which is plain text, for a generator that
// reads Markdown. escaped has the flags that are done, since commands share some.
func escapeHelp(cmd *cobra.Command, escaped map[*pflag.Flag]bool) {
	cmd.DisableAutoGenTag = true
	cmd.Use = escape(cmd.Use)
	cmd.Short = escape(cmd.Short)
	cmd.Long = markdown(cmd.Long)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if escaped[f] {
			return
		}
		escaped[f] = true
		f.Usage = escape(strings.ReplaceAll(f.Usage, "`", "")) // backquotes mark the name of the value
	})
	for _, sub := range cmd.Commands() {
		escapeHelp(sub, escaped)
	}
}

// markdown converts a description. Its indented lines keep their layout.
func markdown(text string) string {
	var b strings.Builder
	wasIndented := false
	for line := range strings.Lines(text) {
		isIndented := strings.HasPrefix(line, "  ") || strings.HasPrefix(line, "\t")
		if isIndented != wasIndented {
			b.WriteString("\n")
		}
		if isIndented {
			b.WriteString("    " + line)
		} else {
			b.WriteString(escape(line))
		}
		wasIndented = isIndented
	}
	return b.String()
}

var markup = regexp.MustCompile("[\\\\`*_#<>\\[\\]|~&]")

func escape(text string) string { return markup.ReplaceAllString(text, `\$0`) }
