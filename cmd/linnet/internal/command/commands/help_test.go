package commands

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/bytesize"
)

// output runs a command that must succeed, and returns its standard output.
func output(t *testing.T, args ...string) string {
	t.Helper()
	var out, errOut bytes.Buffer
	if code := run(t.Context(), args, cli.Streams{Out: &out, Err: &errOut}); code != cli.ExitOK {
		t.Fatalf("%q: exit code %d: %s", args, code, &errOut)
	}
	return out.String()
}

func walk(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		walk(sub, visit)
	}
}

func TestTopLevelCommandsHaveGroupAndExample(t *testing.T) {
	t.Parallel()
	help := output(t, "help", "--all")
	for _, cmd := range All().Commands() {
		if !cmd.IsAvailableCommand() {
			continue
		}
		if n := strings.Count(help, "\n  "+cmd.Name()+" "); n != 1 {
			t.Errorf("the help lists %s %d times", cmd.Name(), n)
		}
		if text := output(t, "help", cmd.Name()); !strings.Contains(text, "\nExamples:\n  linnet "+cmd.Name()) || strings.Contains(text, "(default 0s)") {
			t.Errorf("the help of %s has no example, or shows a zero default:\n%s", cmd.Name(), text)
		}
	}
	if !strings.Contains(help, "\nSecurity:\n  users ") || strings.Contains(help, "--worker") {
		t.Errorf("want groups and no --worker:\n%s", help)
	}
}

// The examples are parsed but not run, since they would use default addresses.
func TestExamplesParse(t *testing.T) {
	t.Parallel()
	for path := range examples {
		if find(All(), path) == nil && path != "service" {
			t.Errorf("examples for the unknown command %q", path)
		}
	}
	walk(All(), func(described *cobra.Command) {
		for line := range strings.Lines(described.Example) {
			if err := parseExample(line); err != nil {
				t.Errorf("%s: %v", strings.TrimSpace(line), err)
			}
		}
	})
}

func parseExample(line string) error {
	var words []string
	for i, part := range strings.Split(line, "'") {
		if i%2 == 1 {
			words = append(words, part)
		} else {
			words = append(words, strings.Fields(part)...)
		}
	}
	if i := slices.IndexFunc(words, func(w string) bool { return w == "<" || w == ">" }); i >= 0 {
		words = words[:i]
	}
	root := All()
	args, err := prepareArgs(root, words[1:])
	if err != nil {
		return err
	}
	cmd, args, err := root.Find(args)
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(args); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

func TestEveryDurationFlagAcceptsDays(t *testing.T) {
	t.Parallel()
	walk(All(), func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			want := "36h0m0s"
			if name, _ := pflag.UnquoteUsage(f); name == "seconds" {
				want = "129600"
			} else if f.Value.Type() != "duration" {
				return
			}
			if err := f.Value.Set("1d12h"); err != nil || f.Value.String() != want {
				t.Errorf("%s --%s: %s, %v", cmd.CommandPath(), f.Name, f.Value, err)
			}
		})
	})
}

func TestSizeFlagsMatchTheConfiguration(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"512", "64KiB", "512Mi", "2M", "1.5 GB", "1kB", "1m", "1.5", "-1"} {
		want, wantErr := config.ParseSize(text)
		size := find(All(), "why").Flags().Lookup("size").Value
		if err := size.Set(text); (err == nil) != (wantErr == nil) || int64(*size.(*bytesize.Flag)) != want {
			t.Errorf("%q: %s, %v; want %d, %v", text, size, err, want, wantErr)
		}
	}
}

func TestCompletion(t *testing.T) {
	t.Parallel()
	cases := map[string]string{
		"--log-level ": "debug info warn error", "--log-l": "--log-level", "pub -V 3": "311 31", "keys create k --scope m": "metrics",
		"bench fan": "fanout fanin", "bench p2p ": "", "config doc log.le": "log.level", "config doc listeners.tls.cert_f": "listeners.tls.cert_file",
	}
	for _, f := range flagValues {
		for _, path := range f.commands {
			cases[path+" --"+f.flag+" "] = f.values
		}
	}
	for typed, want := range cases {
		got := strings.Fields(output(t, append([]string{cobra.ShellCompNoDescRequestCmd}, strings.Split(typed, " ")...)...))
		if noFiles := ":4"; !slices.Equal(got, append(strings.Fields(want), noFiles)) {
			t.Errorf("%q: %q, want %q", typed, got, want)
		}
	}
	if got := output(t, cobra.ShellCompNoDescRequestCmd, "config", "doc", ""); !strings.Contains(got, "\nlog\n") || strings.Contains(got, ".") {
		t.Errorf("want the top-level settings: %s", got)
	}
}
