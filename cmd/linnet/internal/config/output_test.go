package config

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/test/golden"
)

// The printed defaults are the defaults, and so is every line that is commented
// out once its # is removed.
func TestDefaultFile(t *testing.T) {
	t.Parallel()
	text := DefaultFile()
	golden.Check(t, "testdata/default.yaml", text)
	c, err := Parse("default", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	if changes := Changes(Default(), c); len(changes) > 0 {
		t.Errorf("%v differ from the defaults", changes)
	}
	if err := c.Validate(); err != nil {
		t.Error(err)
	}
	if c, err = Parse("uncommented", []byte(uncomment(text))); err != nil {
		t.Fatalf("%v\n%s", err, uncomment(text))
	}
	for _, change := range Changes(Default(), c) {
		if !slices.Contains([]string{"listeners", "store.topics", "history", "consumers", "payloads", "webhooks", "bridges", "rules", "tables", "sources", "access.ldap.groups", "admin.tls.certificates", "admin.users", "emqx.rewrite", "emqx.subscriptions"}, change.Key) {
			t.Errorf("%s has another default than the comment", change.Key)
		}
	}
	for line := range strings.SplitSeq(text, "\n") {
		if len(line) > lineWidth+2 {
			t.Errorf("a long line: %s", line)
		}
	}
}

// uncomment makes keys of the lines that are commented out. Prose has a space
// behind its #, keys have none; in the list of listeners they stand further right.
func uncomment(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		trimmed := strings.TrimLeft(line, " ")
		indent := line[:len(line)-len(trimmed)]
		switch {
		case strings.HasPrefix(trimmed, "# - "), strings.HasPrefix(trimmed, "#   ") && !strings.HasPrefix(strings.TrimLeft(trimmed[1:], " "), "#"):
			b.WriteString(indent + trimmed[2:])
		case strings.HasPrefix(trimmed, "#") && !strings.HasPrefix(trimmed, "# "):
			b.WriteString(indent + trimmed[1:])
		default:
			b.WriteString(line)
		}
	}
	return b.String()
}

// schemaAccepts asks an independent implementation of JSON Schema.
func schemaAccepts(t *testing.T) func(text string) error {
	t.Helper()
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(Schema()))
	if err != nil {
		t.Fatal(err)
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("linnet.json", doc); err != nil {
		t.Fatal(err)
	}
	compiled, err := compiler.Compile("linnet.json")
	if err != nil {
		t.Fatal(err)
	}
	return func(text string) error {
		var v any
		if err := yaml.Load([]byte(text), &v); err != nil {
			return err
		}
		b, err := json.Marshal(v)
		if err != nil {
			return err
		}
		value, err := jsonschema.UnmarshalJSON(strings.NewReader(string(b)))
		if err != nil {
			return err
		}
		return compiled.Validate(value)
	}
}

func TestSchema(t *testing.T) {
	t.Parallel()
	accepts := schemaAccepts(t)
	for name, text := range map[string]string{
		"defaults": DefaultFile(), "uncommented defaults": uncomment(DefaultFile()), "commented out": "log:\n", "no limit": "limits: {memory_budget: none}",
	} {
		if err := accepts(text); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, text := range []string{
		"log: {levell: debug}", "log: {level: loud}", "capabilities: {maximum_qos: 3}", "capabilities: {retain_available: 1}", "sys: {interval: 10}",
		"limits: {memory_budget: much}", "listeners: tcp", "listeners: [{protocol: stomp}]", "listeners: [{origins: x}]", "nothing: 1", "log: []",
	} {
		if accepts(text) == nil {
			t.Errorf("the schema has nothing against %s", text)
		}
		if _, err := Parse("f", []byte(text)); err == nil {
			t.Errorf("the decoder has nothing against %s", text)
		}
	}
}

func TestSchemaAcceptsImports(t *testing.T) {
	t.Parallel()
	accepts := schemaAccepts(t)
	for _, name := range []string{"hmq.json", "gmqtt.yaml", "comqtt.yaml", "comqtt-closed.yaml", "mosquitto.conf"} {
		text, err := os.ReadFile("../imports/migrate/testdata/import/" + name + ".golden")
		if err != nil {
			t.Fatal(err)
		}
		if err := accepts(string(text)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Every key is explained in whole sentences.
func TestReference(t *testing.T) {
	t.Parallel()
	all := Reference()
	if len(all) < 60 {
		t.Errorf("%d entries only", len(all))
	}
	for _, e := range all {
		if !strings.HasSuffix(e.Doc, ".") || e.Doc == "." {
			t.Errorf("%s: %q", e.Key, e.Doc)
		}
		if found, err := Lookup(e.Key); err != nil || found[0].Key != e.Key {
			t.Errorf("looked up %s: %v, %v", e.Key, found, err)
		}
		if len(e.Lines()) == 0 {
			t.Errorf("nothing to say about %s", e.Key)
		}
	}
	for key, want := range map[string]string{"listeners.tls.cert_file": "listeners[N].tls.cert_file", "listeners[0].path": "listeners[N].path", "log": "log"} {
		if found, err := Lookup(key); err != nil || found[0].Key != want {
			t.Errorf("%s: %v, %v", key, found, err)
		}
	}
	if _, err := Lookup("log.levell"); err == nil || err.Error() != "unknown setting log.levell; did you mean log.level?" {
		t.Errorf("%v", err)
	}
	if _, err := Lookup("zzzzzzzzzzzzzzzz"); err == nil || !strings.Contains(err.Error(), "run linnet config doc to list all") {
		t.Errorf("%v", err)
	}
}

func TestChanges(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, from, to string
		live, waiting  []string
	}{
		{"nothing", "", "# nothing", nil, nil},
		{"both kinds", "", "log: {level: debug, compress: true}\nlimits: {maximum_clients: 7}", []string{"limits.maximum_clients", "log.level"}, []string{"log.compress"}},
		{"a listener", "", "listeners: [{id: mqtt, address: ':1', anonymous: nobody}, {id: websocket, protocol: ws, origins: ['*']}]", []string{"listeners[0].address", "listeners[0].anonymous", "listeners[1].origins"}, nil},
		{"rules", "store: {topics: [{filter: a}]}", "store: {topics: [{filter: a}, {filter: b}]}", []string{"store.topics"}, nil},
		{"rules that go", "store: {topics: [{filter: a, durability: os}]}", "", []string{"store.topics"}, nil},
		{"a secret into a file", "store: {engine: redis, redis_url: 'redis://a'}", "store: {engine: redis, redis_url_file: f}", nil, []string{"store.redis_url", "store.redis_url_file"}},
		{"a secret out of a file", "store: {engine: redis, redis_url_file: f}", "store: {engine: redis, redis_url: 'redis://a'}", nil, []string{"store.redis_url", "store.redis_url_file"}},
		{
			"TLS that begins", "admin: {address: ':1'}", "admin: {address: ':1', tls: {cert_file: c, key_file: k, certificates: [{cert_file: d, key_file: l}]}}",
			nil,
			[]string{"admin.tls.cert_file", "admin.tls.key_file", "admin.tls.certificates"},
		},
		{
			"TLS that ends", "listeners: [{id: a, protocol: tls, address: ':1', tls: {cert_file: c, key_file: k, certificates: [{cert_file: d, key_file: l}]}}]", "listeners: [{id: a, address: ':1'}]",
			[]string{"listeners[0].protocol", "listeners[0].tls.cert_file", "listeners[0].tls.key_file", "listeners[0].tls.certificates"},
			nil,
		},
		{"other certificates", "admin: {tls: {cert_file: c, key_file: k}}", "admin: {tls: {cert_file: d, key_file: k}}", []string{"admin.tls.cert_file"}, nil},
		{"a listener is removed", "", "listeners: [{id: mqtt, anonymous: nobody}]", []string{"listeners", "listeners[0].anonymous"}, nil},
		{"a listener is added in front", "listeners: [{id: a}]", "listeners: [{id: b, address: ':1'}, {id: a, maximum_qos: 1}]", []string{"listeners", "listeners[1].maximum_qos"}, nil},
		{"listeners change places", "listeners: [{id: a}, {id: b, address: ':1'}]", "listeners: [{id: b, address: ':1'}, {id: a}]", []string{"listeners"}, nil},
		{"default IDs shift", "listeners: [{address: ':1'}, {address: ':2'}]", "listeners: [{address: ':2'}]", nil, []string{"listeners"}},
		{"the first ACL file", "listeners: [{id: a}]", "listeners: [{id: a}, {id: b, address: ':1', acl_file: f}]", []string{"listeners"}, nil},
		{"the last password file", "listeners: [{id: a}, {id: b, address: ':1', password_file: f}]", "listeners: [{id: a}]", []string{"listeners"}, nil},
		{"a listener and new access settings", "listeners: [{id: a}]", "listeners: [{id: a}, {id: b, address: ':1'}]\naccess: {acl_file: f}", []string{"listeners", "access.acl_file"}, nil},
		{"an ACL moves to a listener that waits", "listeners: [{id: a}]\naccess: {acl_file: f}", "listeners: [{id: b, acl_file: f}]", nil, []string{"listeners", "access.acl_file"}},
		{"tenants replace an ACL", "listeners: [{id: a, acl_file: f}]", "listeners: [{id: a}]\naccess: {user_database: true}\ntenants: {enabled: true}", nil, []string{"listeners", "access.user_database", "tenants.enabled"}},
		{"the port of the API", "admin: {address: ':1'}\nlisteners: [{id: a}, {protocol: ws, address: ':1'}]", "admin: {address: ':1'}\nlisteners: [{id: a}]", nil, []string{"listeners"}},
		{"a history", "", "history: [{name: a, filters: [a]}]", []string{"history"}, nil},
		{"a history and its store", "store: {engine: none}", "history: [{name: a, filters: [a]}]", nil, []string{"store.engine", "history"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			from, err := Parse("from", []byte(tt.from))
			if err != nil {
				t.Fatal(err)
			}
			to, err := Parse("to", []byte(tt.to))
			if err != nil {
				t.Fatal(err)
			}
			var live, waiting []string
			for _, c := range Changes(from, to) {
				if c.Live {
					live = append(live, c.Key)
				} else {
					waiting = append(waiting, c.Key)
				}
			}
			if !slices.Equal(live, tt.live) || !slices.Equal(waiting, tt.waiting) {
				t.Errorf("live %q, waiting %q", live, waiting)
			}
			to.Keep(from)
			var kept []string
			for _, c := range Changes(from, to) {
				kept = append(kept, c.Key)
			}
			if !slices.Equal(kept, tt.live) {
				t.Errorf("kept %q, want %q", kept, tt.live)
			}
		})
	}
}
