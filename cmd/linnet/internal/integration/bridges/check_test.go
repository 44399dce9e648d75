package bridges

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// What Check finds says where it stands in the file, for every list.
func TestCheckNamesPlaces(t *testing.T) {
	t.Parallel()
	cfg, err := config.Parse("f", []byte(`
webhooks:
  - {url: 'http://h', secret_file: /missing/secret}
bridges:
  - {name: h, filters: [a], http: {url: 'http://h'}}
  - {name: k, filters: [a], kafka: {brokers: ['k:9092'], username: u, password_file: /missing/password}}
rules:
  - {name: r, filters: [a], to: [{bridge: k}]}
`))
	if err != nil {
		t.Fatal(err)
	}
	have := Check(cfg)
	if have == nil {
		t.Fatal("no mistake is found")
	}
	for _, want := range []string{
		"f:3:36: webhooks[0].secret_file: read secret: ",
		"f:6:86: bridges[1].kafka: read secret: ",
		"f:8:43: rules[0].to[0].bridge: k: read secret: ",
	} {
		if !strings.Contains(have.Error(), want) {
			t.Errorf("have %v, want %q", have, want)
		}
	}
}

// Skipping unchanged rules must not hide an error that a start would find.
func TestCheckOfAChangeAgreesWithAStart(t *testing.T) {
	t.Parallel()
	const valid = `
delayed: {enabled: true}
tables: [{name: sites, file: sites.csv}]
bridges: [{name: h, filters: [a], http: {url: 'http://h'}}]
rules:
  - {name: plain, filters: [a], when: payload > 1, to: [{publish: b}]}
  - {name: later, filters: [a], to: [{publish: $delayed/1/b}]}
  - {name: site, filters: [a], value: 'lookup("sites", topic)', to: [{publish: b}]}
  - {name: out, filters: [a], to: [{bridge: h}]}
`
	running, err := config.Parse("f", []byte(valid))
	if err != nil {
		t.Fatal(err)
	}
	if err := CheckLists(running, nil); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ old, changed, want string }{
		{"payload > 1", "payload >", "rules[0].when"},
		{"enabled: true", "enabled: false", "rules[1].to[0].publish"},
		{"name: sites", "name: others", "rules[2].value"},
		{"http: {url: 'http://h'}", "kafka: {brokers: ['k:9092'], username: u, password_file: /missing}", "rules[3].to[0].bridge"},
	} {
		next, err := config.Parse("f", []byte(strings.Replace(valid, tt.old, tt.changed, 1)))
		if err != nil {
			t.Fatal(err)
		}
		if have, want := fmt.Sprint(CheckLists(next, running)), fmt.Sprint(CheckLists(next, nil)); have != want || !strings.Contains(have, tt.want) {
			t.Errorf("%s: have %s, want %s with %s", tt.changed, have, want, tt.want)
		}
	}
}

// Check prepares everything in this package, as a start does.
func Check(cfg *config.Config) error {
	log := slog.New(slog.DiscardHandler)
	_, ofTables := newRules(nil, log).tables.Prepare(cfg)
	_, ofWebhooks := NewWebhooks(nil, log).Prepare(cfg)
	_, ofSources := (&Sources{log: log}).Prepare(cfg)
	return errors.Join(ofTables, CheckLists(cfg, nil), ofWebhooks, ofSources)
}
