package arch

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	acceptanceTag = regexp.MustCompile(`(?m)^//go:build .*\bacceptance\b`)
	partDirective = regexp.MustCompile(`(?m)^//acceptance:part (\w+)\r?$`)
	partList      = regexp.MustCompile(`(?m)^all=\(([^)]*)\)`)
	testFunction  = regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\)`)
	shellComment  = regexp.MustCompile(`(?m)^\s*#.*`)
	testFilter    = regexp.MustCompile(` -(run|skip) '?([^'\s]+)`)
)

// unselected returns the reason why "make acceptance" would leave out a test in a file with its build tag, or "".
// Such a file names its part. scripts/acceptance.sh runs all of the file's tests, unless the part has its own script.
func unselected(root fs.FS, name, src string) string {
	tests, directive := testFunction.FindAllStringSubmatch(src, -1), partDirective.FindStringSubmatch(src)
	if !acceptanceTag.MatchString(src) || len(tests) == 0 {
		return ""
	}
	if directive == nil {
		return `add the line "//acceptance:part NAME", with the part of "make acceptance" that runs these tests`
	}
	part, dir := directive[1], path.Dir(name)
	main, _ := fs.ReadFile(root, "scripts/acceptance.sh") // without it, no part exists
	if list := partList.FindSubmatch(main); list == nil || !slices.Contains(strings.Fields(string(list[1])), part) {
		return "scripts/acceptance.sh has no part " + part
	}
	file := "scripts/acceptance-" + part + ".sh"
	text, err := fs.ReadFile(root, file)
	if err != nil && moduleOf(root, dir) == "." {
		return ""
	}
	script := shellComment.ReplaceAllString(string(text), "")
	if !strings.Contains(script, "-tags acceptance") || !regexp.MustCompile(`(\./|-C )`+regexp.QuoteMeta(dir)+`\s`).MatchString(script) {
		return fmt.Sprintf("%s does not test %s with the tag", file, dir)
	}
	for _, filter := range testFilter.FindAllStringSubmatch(script, -1) {
		for _, test := range tests {
			if matches, err := regexp.MatchString(filter[2], test[1]); err != nil || matches != (filter[1] == "run") {
				return fmt.Sprintf("%s leaves out %s with%s", file, test[1], filter[0])
			}
		}
	}
	return ""
}

func TestUnselected(t *testing.T) {
	t.Parallel()
	root := fstest.MapFS{
		"scripts/acceptance.sh":         {Data: []byte("all=(crash kafka\n\tinstall)\n")},
		"scripts/acceptance-kafka.sh":   {Data: []byte("# -run TestOther\ngo test -tags acceptance -run '^TestKafka' ./kafka\n")},
		"scripts/acceptance-install.sh": {Data: []byte("go test -C deploy -tags acceptance -skip TestVM .\n")},
		"deploy/go.mod":                 {},
	}
	for _, tt := range []struct{ dir, part, test, want string }{
		{"any", "crash", "TestAny", ""},
		{"any", "", "TestAny", "add the line"},
		{"any", "", "helper", ""},
		{"any", "crush", "TestAny", "no part crush"},
		{"kafka", "kafka", "TestKafkaSource", ""},
		{"kafka", "kafka", "TestOther", "leaves out TestOther"},
		{"any", "kafka", "TestKafka", "does not test any"},
		{"deploy", "install", "TestDebian", ""},
		{"deploy", "install", "TestVM", "leaves out TestVM"},
		{"deploy", "crash", "TestDebian", "does not test deploy"},
	} {
		src := fmt.Sprintf("//go:build unix && acceptance\n\n//acceptance:part %s\n\npackage p\n\nfunc %s(t *testing.T) {}\n", tt.part, tt.test)
		if got := unselected(root, tt.dir+"/a_test.go", src); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
