package replica

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

// histories returns a configuration with a history for each letter.
func histories(names string) string {
	if names == "" {
		return "history: []\n"
	}
	var b strings.Builder
	for _, name := range names {
		fmt.Fprintf(&b, "  - {name: %c, filters: [t]}\n", name)
	}
	return "history:\n" + b.String()
}

func historyNames(cfg *config.Config) string {
	return strings.Join(config.List("history").Names(cfg), "")
}

func (s *site) byList(history string) []byte {
	raw, err := json.Marshal(map[string]string{"history": history})
	s.must(err)
	return raw
}

// problem returns what the node reports about its configuration file after the grace period.
func (s *site) problem() string {
	s.poll()
	s.sources[""].differsSince = time.Now().Add(-differenceGrace)
	s.poll()
	return s.sources[""].problem
}

// The replicated list is always "ab". A file that lacks committed entries is reported, since the broker does not write it.
func TestUpgradeChoosesNewerList(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.NoRace(t)
	for _, c := range []struct{ name, written, file, want string }{
		{"unchanged", "ab", "ab", "ab"},
		{"edited", "ab", "ac", "ac"},
		{"emptied", "ab", "", ""},
		{"missed a change", "a", "a", "ab"},
		{"missed the first entries", "", "", "ab"},
	} {
		for _, first := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, first commit %t", c.name, first), func(t *testing.T) {
				t.Parallel()
				faketime.Test(t, func(t *testing.T) {
					node, term := alone(t)
					if !first {
						newSite(t, node, "yaml", histories("a")).lead(term)
					}
					s := newSite(t, node, "yaml", histories(c.file))
					s.write(datadir.ListsFile, string(s.byList(revisions.Digest([]byte(histories(c.written))))))
					s.must(term.PutFile(legacyListsFile, s.byList(histories("ab"))))
					isOutdated := c.file != c.want && (first || c.file != "a") // after the first commit, "b" is a stored change
					for range 2 {
						if got, problem := historyNames(s.lead(term)), s.problem(); got != c.want || isOutdated != (problem != "") {
							t.Errorf("got %q, want %q; problem: %s", got, c.want, problem)
						}
						s.start(node)
					}
				})
			})
		}
	}
}

func TestLegacyFilesAreImportedOnce(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		ann, bob := userLine(t, "ann"), userLine(t, "bob")
		const access = "access: {password_file: DIR/users}\n"
		node, term := alone(t)
		s := newSite(t, node, "yaml", access+histories("a"), "users", ann+bob)
		s.must(term.PutFile(legacyUsersFile, []byte(ann+bob)))
		s.must(term.PutFile(legacyListsFile, s.byList(histories("a"))))
		s.lead(term)
		s.write("users", bob)
		s.write("yaml", access+histories("b"))
		s.override()

		s.start(node)
		cfg := s.lead(term)
		s.expect("after a restart", cfg.Access.PasswordFile, bob)
		if got := historyNames(cfg); got != "b" {
			t.Errorf("the histories are %q, want b", got)
		}
	})
}
