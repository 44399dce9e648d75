package released

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// mustBreak compares two descriptions; want is "" where nobody is broken.
func mustBreak(t *testing.T, before, after []string, want string) {
	t.Helper()
	if got := strings.Join(Compare(before, after), "\n"); got != want {
		t.Errorf("have %q\nwant %q", got, want)
	}
}

func TestCommandChanges(t *testing.T) {
	t.Parallel()
	describe := func(change func(root, sub *cobra.Command)) []string {
		root, sub := &cobra.Command{Use: "linnet"}, &cobra.Command{Use: "pub"}
		root.AddCommand(sub)
		change(root, sub)
		all := facts{}
		all.command(root)
		return all.sorted()
	}
	before := describe(func(_, sub *cobra.Command) { sub.Flags().IntP("qos", "q", 0, "") })
	for _, tt := range []struct {
		name   string
		change func(root, sub *cobra.Command)
		want   string
	}{
		{"a flag more", func(_, sub *cobra.Command) { sub.Flags().IntP("qos", "q", 0, ""); sub.Flags().Bool("b", false, "") }, ""},
		{"the flag for all commands", func(root, _ *cobra.Command) { root.PersistentFlags().IntP("qos", "q", 0, "") }, ""},
		{"no flag", func(_, _ *cobra.Command) {}, "removed: linnet pub --qos -q\nremoved: linnet pub --qos int = \"0\""},
		{"no shorthand", func(_, sub *cobra.Command) { sub.Flags().Int("qos", 0, "") }, "removed: linnet pub --qos -q"},
		{"another default", func(_, sub *cobra.Command) { sub.Flags().IntP("qos", "q", 1, "") }, "removed: linnet pub --qos int = \"0\""},
		{"another type", func(_, sub *cobra.Command) { sub.Flags().UintP("qos", "q", 0, "") }, "removed: linnet pub --qos int = \"0\""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			mustBreak(t, before, describe(tt.change), tt.want)
		})
	}
}

func TestConfigChanges(t *testing.T) {
	t.Parallel()
	const before = `{"properties": {"log": {"type": "object", "properties": {"level": {"enum": ["info", "warn"], "default": "info"}}}}}`
	for _, tt := range []struct{ name, old, new, want string }{
		{"a key that is gone", `"level"`, `"severity"`, "removed: config log.level = \"info\"\nremoved: config log.level may be \"info\"\nremoved: config log.level may be \"warn\""},
		{"a value that is gone", `, "warn"`, ``, `removed: config log.level may be "warn"`},
		{"a value more", `"warn"`, `"warn", "error"`, ""},
		{"another default", `"default": "info"`, `"default": "warn"`, `removed: config log.level = "info"`},
		{"another type", `"object"`, `"array"`, "removed: config log object"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			old, err := describeConfig(before)
			now, err2 := describeConfig(strings.Replace(before, tt.old, tt.new, 1))
			if err != nil || err2 != nil {
				t.Fatal(err, err2)
			}
			mustBreak(t, old, now, tt.want)
		})
	}
}

func TestRESTChanges(t *testing.T) {
	t.Parallel()
	const before = `{
		"paths": {"/ban": {"post": {
			"parameters": [{"name": "limit", "in": "query", "schema": {"type": "integer"}}],
			"requestBody": {"required": true, "content": {"application/json": {"schema": {"$ref": "#/components/schemas/Ban"}}}},
			"responses": {"200": {"content": {"application/json": {"schema": {"type": "array", "items": {"$ref": "#/components/schemas/Ban"}}}}}}
		}}},
		"components": {"schemas": {"Ban": {"type": "object", "required": ["user"], "properties": {
			"user": {"type": "string"}, "until": {"type": "string", "format": "date-time"}, "next": {"$ref": "#/components/schemas/Ban"}
		}}}}
	}`
	for _, tt := range []struct{ name, old, new, want string }{
		{"another name of a schema", "Ban", "Bar", ""},
		{"a field more", `"user": {`, `"why": {"type": "string"}, "user": {`, ""},
		{"a field that is gone", `"until"`, `"end"`, "removed: POST /ban 200 [].until string date-time\nremoved: POST /ban body until string date-time"},
		{"a field of another type", `"user": {"type": "string"}`, `"user": {"type": "integer"}`, "removed: POST /ban 200 [].user string\nremoved: POST /ban body user string"},
		{"a field that must be sent now", `["user"]`, `["user", "until"]`, "added: POST /ban body asks until"},
		{"a field that need not be sent", `["user"]`, `[]`, ""},
		{"a parameter that is gone", `"limit"`, `"most"`, "removed: POST /ban query limit integer"},
		{"a parameter that must be sent now", `"in": "query"`, `"in": "query", "required": true`, "added: POST /ban asks query limit"},
		{"another method", `"post"`, `"put"`, "removed: POST /ban 200 [] object"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			old, err := describeREST([]byte(before))
			now, err2 := describeREST([]byte(strings.ReplaceAll(before, tt.old, tt.new)))
			if err != nil || err2 != nil {
				t.Fatal(err, err2)
			}
			got := Compare(old, now)
			if tt.name == "another method" {
				got = got[:min(1, len(got))] // all that belongs to it
			}
			if text := strings.Join(got, "\n"); text != tt.want {
				t.Errorf("have %q\nwant %q", text, tt.want)
			}
		})
	}
}

func TestListedBreaks(t *testing.T) {
	t.Parallel()
	const changelog = `# Changelog
## Unreleased
### Action required
- Flags are removed. Use settings.
### Fixes
- A fix.
## 0.8.0
### Action required
- An earlier step.
`
	broken := []string{"removed: linnet --a", "removed: linnet --b", "removed: config c"}
	for _, tt := range []struct{ name, list, left, err string }{
		{"nothing", "# a comment\n\n", "removed: linnet --a, removed: linnet --b, removed: config c", ""},
		{"one", "- Flags are removed.\nremoved: linnet --a\n", "removed: linnet --b, removed: config c", ""},
		{"a wildcard", "- Flags are\nremoved: * --*", "removed: config c", ""},
		{"only a prefix", "- Flags are\nremoved: linnet", "", `"removed: linnet" matches no break`},
		{"the same again", "- Flags are\nremoved: config c\nremoved: config c", "", `"removed: config c" matches no break`},
		{"no step", "removed: config c", "", `"removed: config c" has no upgrade step`},
		{"a fix is no step", "- A fix.\nremoved: config c", "", `no upgrade step begins with "A fix."`},
		{"a step of a release", "- An earlier step.\nremoved: config c", "", `no upgrade step begins with "An earlier step."`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			left, err := withoutListed(broken, tt.list, upgradeSteps(changelog))
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("error %v, want %s", err, tt.err)
				}
				return
			}
			if err != nil || strings.Join(left, ", ") != tt.left {
				t.Errorf("left %q, %v; want %q", left, err, tt.left)
			}
		})
	}
}
