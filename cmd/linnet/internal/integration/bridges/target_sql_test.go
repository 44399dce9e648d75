package bridges

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testdb"
)

var (
	databaseURL = regexp.MustCompile(`url: .*`)
	sqlBlocks   = regexp.MustCompile("(?s)```sql\n(.*?)```")
	sqlRecipe   = regexp.MustCompile("(?s)### Write a moving average to SQL\n.*?```yaml\n(.*?)```\n\n```text\n(.*?)```")
)

// TestSQLPages runs the manual's SQL bridges, and the recipe of
// docs/reference/rule-recipes.md, with real databases.
func TestSQLPages(t *testing.T) {
	t.Parallel()
	page, rules := readTarget(t, "SQL bridge"), readPage(t, "reference/rule-recipes.md")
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
			if server.Name == "postgresql" {
				testTableOfCommands(t, server)
			}
		})
	}
}

var receiptsRule = regexp.MustCompile(`rules add receipts 'filters=(.*?)' events=(\S+) \\\s+'value=(.*?)' 'to.publish=(.*?)'`)

// testTableOfCommands runs the rule, the table and the bridge of docs/guides/device-commands.md.
func testTableOfCommands(t *testing.T, server *testdb.Server) {
	page := readPage(t, "guides/device-commands.md")
	rule, bridge, table := receiptsRule.FindStringSubmatch(page), yamlBlocks.FindStringSubmatch(page), sqlBlocks.FindStringSubmatch(page)
	if rule == nil || bridge == nil || table == nil {
		t.Fatalf("found the rule %q, the bridge %q and the table %q", rule, bridge, table)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(server.Run(table[1]))
	text := fmt.Sprintf("rules: [{name: receipts, filters: [%q], events: [%s], value: %q, to: [{publish: %q}]}]\n", rule[1], rule[2], rule[3], rule[4])
	text += "bridges:\n- " + strings.ReplaceAll(bridge[1], "\n", "\n  ")
	s := serving(t, databaseURL.ReplaceAllLiteralString(text, "url: "+server.URL()))
	connect := mqtttest.Connect("valve7")
	connect.Properties.SessionExpiryInterval = 3600
	send := func(topic string, id int) {
		must(s.Publish(topic, fmt.Appendf(nil, `{"id":%d}`, id), false, 1))
	}
	near, far := net.Pipe()
	go s.EstablishConnection("pipe", far)
	device := mqtttest.NewClient(t, near, packets.V5)
	device.Send(connect)
	mqtttest.Expect[*packets.Connack](device)
	device.Subscribe("cmd/valve7/#", 1)
	send("cmd/valve7/close", 1)
	device.Message()
	device.Disconnect(packets.CodeSuccess)
	for _, id := range []int{1, 2, 2} { // a later receipt must not replace "acknowledged", or fail
		send("cmd/valve7/open", id)
	}
	_, err := s.PurgeQueue(t.Context(), "valve7", "cmd/valve7/open")
	must(err)
	send("cmd/valve8/open", 3)
	awaitRows(t, server, "SELECT id, device, state FROM commands ORDER BY id", []string{"1 valve7 acknowledged", "2 valve7 purged", "3  no_subscriber"})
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
	awaitRows(t, server, query, want)
}

func awaitRows(t *testing.T, server *testdb.Server, query string, want []string) {
	t.Helper()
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
