package bridges

import (
	"errors"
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

// Check prepares everything in this package, as a start does.
func Check(cfg *config.Config) error {
	log := slog.New(slog.DiscardHandler)
	_, ofTables := newRules(nil, log).tables.Prepare(cfg)
	_, ofWebhooks := NewWebhooks(nil, log).Prepare(cfg)
	_, ofSources := (&Sources{log: log}).Prepare(cfg)
	return errors.Join(ofTables, CheckLists(cfg), ofWebhooks, ofSources)
}
