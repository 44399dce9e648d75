package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// sandbox is a directory with a copy of the scripts. Its PATH has only base utilities and what the test adds.
// The tests are not parallel, because a concurrent fork can keep a new script open, which then fails to run.
type sandbox struct {
	*testing.T
	dir string
}

func newSandbox(t *testing.T, programs ...string) sandbox {
	t.Helper()
	s := sandbox{t, t.TempDir()}
	s.check(os.CopyFS(filepath.Join(s.dir, "scripts"), os.DirFS("../../../scripts")))
	s.check(os.Mkdir(filepath.Join(s.dir, "bin"), 0o755))
	const base = "awk bash cat chmod dirname find grep ln mkdir mktemp mv readlink rm sed sort tail touch xargs"
	for _, name := range append(strings.Fields(base), programs...) {
		path, err := exec.LookPath(name)
		if err != nil {
			t.Skip(err)
		}
		s.check(os.Symlink(path, filepath.Join(s.dir, "bin", name)))
	}
	return s
}

func (s sandbox) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// fake adds a Bash script to PATH.
func (s sandbox) fake(name, script string) {
	s.Helper()
	path := filepath.Join(s.dir, "bin", name)
	s.check(os.RemoveAll(path)) // never write through a link to a real program
	s.check(os.WriteFile(path, []byte("#!/usr/bin/env bash\nset -e\n"+script+"\n"), 0o755))
}

// try runs commands in a new process group, whose ID is in $GROUP.
func (s sandbox) try(script string) (string, error) {
	cmd := exec.CommandContext(s.Context(), "bash", "-ec", "export GROUP=$$\n"+script)
	cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = []string{"PATH=" + filepath.Join(s.dir, "bin"), "HOME=" + s.dir, "DPKG_ROOT=" + s.dir}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run fails the test unless the commands succeed and print each wanted string.
func (s sandbox) run(script string, want ...string) string {
	s.Helper()
	out, err := s.try(script)
	if err != nil {
		s.Fatalf("%s: %v\n%s", script, err, out)
	}
	for _, w := range want {
		if !strings.Contains(out, w) {
			s.Errorf("%s did not print %q:\n%s", script, w, out)
		}
	}
	return out
}

// equal compares the output of commands, ignoring differences in white space.
func (s sandbox) equal(script, want string) {
	s.Helper()
	if got := s.run(script); strings.Join(strings.Fields(got), " ") != strings.Join(strings.Fields(want), " ") {
		s.Errorf("%s printed:\n%s\nwant:\n%s", script, got, want)
	}
}
