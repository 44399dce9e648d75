package main

import (
	"os"
	"strings"
	"testing"
)

// Test checks a module whose files are right for one system and wrong for others.
func Test(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod":          "module example.com/m\n\ngo 1.27\n",
		"a.go":            "package m\n\nimport \"os\"\n\nconst Name, Size = os.DevNull, 1 << 30\n",
		"a_windows.go":    "package m\n\nimport \"os\"\n",
		"a_test.go":       "package m\n\nimport \"testing\"\n\nfunc Test(t *testing.T) { t.Log(Name) }\n",
		"a_linux_test.go": "package m\n\nvar big int = Size << 2\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for system, want := range map[string]string{
		"linux/amd64":   "",
		"windows/amd64": `"os" imported and not used`,
		"linux/386":     "cannot use Size << 2",
		"linux":         "is no system",
	} {
		err := check(t.Context(), system)
		if got := errorText(err); want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", system, got, want)
		}
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
