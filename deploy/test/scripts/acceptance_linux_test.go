package scripts

import (
	"regexp"
	"strings"
	"testing"
)

// newRepository returns a sandbox in which each part of the acceptance tests adds a line to bin/runs, and runs $FAULT.
func newRepository(t *testing.T) sandbox {
	t.Helper()
	s := newSandbox(t, "comm", "cut", "git", "paste", "sha256sum", "tee")
	s.fake("nice", `shift 2; exec "$@"`) // a low priority would stall the test on a busy machine
	s.fake("go", `case $1 in env | version) exit ;; esac; echo "cgo=$CGO_ENABLED$LINNET_TEST_SEED" >>bin/runs; eval "$FAULT"`)
	s.run(`mkdir docs; touch main.go docs/page; echo /bin >.gitignore
		echo 'go test' | tee scripts/fuzz.sh >scripts/acceptance-helm.sh
		for part in users soak; do mkdir $part; printf '//acceptance:part %s\nfunc TestPart() {}\n' $part >$part/part_test.go; done
		git init -q; git config user.name test; git config user.email test@example.com; git add .; git commit -qm first`)
	return s
}

// A part is skipped only if it has passed on the same source, to at least the same extent, and has not failed since.
func TestAcceptanceResumes(t *testing.T) {
	s := newRepository(t)
	const ran, skipped = "cgo=0", ""
	for _, step := range []struct {
		before, parts, runs, output string
		fails                       bool
	}{
		{"", "status", skipped, `tenants +not run`, false},
		{"FAULT=false", "cluster users", ran + " " + ran, `users +FAILED`, true},
		{"FAULT='kill -KILL -$GROUP'", "tenants users", ran, ``, true},
		{"", "status", skipped, `tenants +unfinished`, false},
		{"", "tenants -- -run Nothing", ran, `tenants +passed +custom .* -run Nothing`, false},
		{"SHORTENED=1 SEED=7", "tenants", ran + "7", `(?s)tenants +passed +shortened .*SEED=7.*\n0 of`, false},
		{"SHORTENED=1", "tenants", skipped, `already passed`, false},
		{"", "tenants", ran, `(?s)tenants +passed +full +\w+ current.*\n1 of`, false},
		{"", "tenants helm", ran, `\n2 of`, false},
		{"echo edit >docs/page;", "helm", skipped, `commit your changes first`, true},
		{"git commit -qam edit;", "tenants helm", ran, `tenants has already passed`, false},
		{"AGAIN=1 FAULT=false", "tenants", ran, `\n1 of`, true},
		{"", "tenants", ran, `\n2 of`, false},
		{"FAULT=false", "tenants -- -typo", ran, `\n2 of`, true},
		{"SHORTENED=1 SEED=5 FAULT=false", "tenants", ran + "5", `\n1 of`, true},
		{"", "tenants", ran, `tenants +FAILED +shortened .*SEED=5`, true},
		{"SHORTENED=1 SEED=5", "tenants", ran + "5", `\n2 of`, false},
		{"touch 'new file.go';", "tenants", ran, `helm +passed +full +\w+ outdated`, false},
		{"rm main.go; FAULT='touch other.go'", "tenants", ran, `tenants +invalid`, true},
		{"FAULT='[ $# != 1 ]'", "fuzz soak", ran + " " + ran, `soak +passed.*\nfuzz +FAILED`, true},
		{"", "fuzz soak", ran, `fuzz +passed`, false},
		{"SEED=7", "tenants", skipped, `needs SHORTENED=1`, true},
	} {
		command := step.before + " scripts/acceptance.sh " + step.parts
		out, err := s.try(": >bin/runs; " + command)
		runs := strings.Join(strings.Fields(s.run("cat bin/runs")), " ")
		if (err != nil) != step.fails || runs != step.runs || !regexp.MustCompile(step.output).MatchString(out) {
			t.Fatalf("%s: error %v, runs %q; want %+v\n%s", command, err, runs, step, out)
		}
	}
}
