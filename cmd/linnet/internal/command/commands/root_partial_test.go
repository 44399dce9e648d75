package commands

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
)

func TestCommandBuiltAloneBehavesAsInTheWholeTree(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"pub --help", "sub --help", "serve -h", "serve -help", "-c x --help", "pub", "pub --topc t", "pub -h", "sub --lwt x", "serve --nonsense", "serve now", "--nonsense",
	} {
		args := strings.Fields(line)
		var alone, whole strings.Builder
		if root := newRootFor(cli.Streams{}, args); root == nil || len(root.Commands()) != 1 {
			t.Errorf("%s: more than one command is built", line)
		}
		got := run(t.Context(), args, cli.Streams{In: strings.NewReader(""), Out: &alone, Err: &alone})
		std := cli.Streams{In: strings.NewReader(""), Out: &whole, Err: &whole}
		if want := execute(t.Context(), newRoot(std), args, std); got != want || alone.String() != whole.String() || alone.Len() == 0 {
			t.Errorf("%s: exits with %d after %q, want %d after %q", line, got, &alone, want, &whole)
		}
	}
}
