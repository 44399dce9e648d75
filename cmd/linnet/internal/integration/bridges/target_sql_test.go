package bridges

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/testdb"
)

var (
	databaseURL = regexp.MustCompile(`url: .*`)
	sqlBlocks   = regexp.MustCompile("(?s)```sql\n(.*?)```")
	sqlRecipe   = regexp.MustCompile("(?s)### Write a moving average to SQL\n.*?```yaml\n(.*?)```\n\n```text\n(.*?)```")
)

// TestSQLPages runs the configurations of docs/guides/bridge-sql.md, and the recipe of
// docs/reference/rule-recipes.md, with real databases.
func TestSQLPages(t *testing.T) {
	t.Parallel()
	page, rules := readPage(t, "guides/bridge-sql.md"), readPage(t, "reference/rule-recipes.md")
	configs, tables, recipe := yamlBlocks.FindAllStringSubmatch(page, -1), sqlBlocks.FindAllStringSubmatch(page, -1), sqlRecipe.FindStringSubmatch(rules)
	if len(configs) != 2 || len(tables) != 2 || recipe == nil {
		t.Fatalf("found %d configurations, %d tables and the recipe %q", len(configs), len(tables), recipe)
	}
	for i, server := range testdb.All()[:2] {
		t.Run(server.Name, func(t *testing.T) {
			t.Parallel()
			t.Cleanup(server.End)
			server.Use(t)
			if err := server.Run(tables[i][1], "CREATE TABLE averages (at timestamp, room varchar(99), watts int)"); err != nil {
				t.Fatal(err)
			}
			story := "sensors/hall/temp 21.5\n=> sensors/hall/temp 21.5\nsensors/attic/temp 30\n=> sensors/attic/temp 30\n"
			text := "bridges:\n- " + strings.ReplaceAll(configs[i][1], "\n", "\n  ")
			runStory(t, server, text, story, "SELECT topic, value FROM readings ORDER BY at")
			runStory(t, server, recipe[1], recipe[2], "SELECT room, watts FROM averages ORDER BY watts")
		})
	}
}

// runStory publishes the lines of a story, and waits for the rows that stand after =>.
func runStory(t *testing.T, server *testdb.Server, text, story, query string) {
	t.Helper()
	b := serving(t, databaseURL.ReplaceAllLiteralString(text, "url: "+server.URL()))
	var want []string
	for line := range strings.Lines(story) {
		line = strings.TrimSuffix(line, "\n")
		if row, is := strings.CutPrefix(line, "=> "); is {
			want = append(want, row)
			continue
		}
		topic, payload, _ := strings.Cut(line, " ")
		if err := b.Publish(topic, []byte(payload), false, 1); err != nil {
			t.Fatal(err)
		}
	}
	for {
		have, err := server.Rows(t.Context(), query)
		if err != nil {
			t.Fatal(err)
		}
		if len(have) >= len(want) {
			if !slices.Equal(have, want) {
				t.Errorf("have %q, want %q", have, want)
			}
			return
		}
		<-time.After(10 * time.Millisecond)
	}
}
