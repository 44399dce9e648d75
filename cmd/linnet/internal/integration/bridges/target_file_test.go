package bridges

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// TestFilePage runs the manual's file bridges, and a rule that writes into
// the files of a bridge.
func TestFilePage(t *testing.T) {
	t.Parallel()
	configs := yamlBlocks.FindAllStringSubmatch(readTarget(t, "File bridge"), -1)
	if len(configs) != 2 {
		t.Fatalf("the page has %d configurations", len(configs))
	}
	rule := `
bridges: [{name: lines, file: {directory: x}}]
rules:
  - {name: hot, filters: [sensors/#], value: payload.temp, to: [{bridge: lines, payload: '{"hot": ${payload}}'}]}
`
	directory := regexp.MustCompile(`directory: [^}\s]*`)
	for _, tt := range []struct{ text, name, want string }{
		{configs[0][1], "hall-", `"topic":"sensors/hall/climate","qos":1,"payload":"{\"temp\":21.5}"}` + "\n"},
		{configs[1][1], "climate-", `"room": "hall", "temp": 21.5}` + "\n"},
		{rule, "lines.hot-", `{"hot": 21.5}` + "\n"},
		{strings.Replace(rule, "{directory", "{name: all, directory", 1), "all.hot-", `{"hot": 21.5}` + "\n"},
	} {
		dir := t.TempDir()
		b := serving(t, directory.ReplaceAllLiteralString(tt.text, "directory: "+dir))
		if err := b.Publish("sensors/hall/climate", []byte(`{"temp":21.5}`), false, 1); err != nil {
			t.Fatal(err)
		}
		for line := ""; !strings.HasSuffix(line, "\n"); <-time.After(10 * time.Millisecond) {
			files, err := filepath.Glob(filepath.Join(dir, tt.name+"*.jsonl"))
			if err != nil || len(files) == 0 {
				continue
			}
			text, err := os.ReadFile(files[0])
			if err != nil {
				t.Fatal(err)
			}
			if line = string(text); line != "" && !strings.HasSuffix(line, tt.want) {
				t.Fatalf("%s has %s, want %s", files[0], line, tt.want)
			}
		}
	}
}
