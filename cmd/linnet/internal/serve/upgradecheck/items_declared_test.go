package upgradecheck

import (
	"strings"
	"testing"
)

func TestDeclaredItems(t *testing.T) {
	in := installationOf(t, `
bridges:
  - {name: plain, filters: [a], file: {directory: d, name: a}}
  - {name: chosen, filters: [a], file: {directory: d, name: b, maximum_files: 3}, queue: {maximum_bytes: 1GiB}, refused: {maximum_messages: 5}}
consumers: [{name: ingest, filter: a}]
webhooks: [{url: "http://localhost/a", queue_size: 5}, {url: "http://localhost/b"}]
history: [{name: year, filters: [a], keep: {age: 365d}}, {name: default, filters: [b]}]
tables: [{name: sites, url: "postgres://localhost/d", query: SELECT 1}]
rules:
  - {name: both, filters: [a], queue: {maximum_bytes: 1GiB}, to: [{publish: b}, {bridge: plain}]}
  - {name: changes, filters: [a], queue: {maximum_bytes: 1GiB}, when: 'changed(lookup("sites", topic))', to: [{bridge: plain}]}
`, nil)
	for i, want := range []string{"bridge plain, consumer group ingest, webhooks[1]", "bridge chosen", "plain", "year", "both", "changes"} {
		if got, err := declaredItems[i].find(t.Context(), in); err != nil || strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, %v; want %s", declaredItems[i].name, got, err, want)
		}
	}
}
