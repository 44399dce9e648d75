package migrate

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

func TestLoad(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	ours, theirs := file("ours.yaml", "log: {level: warn}\nsys: {interval: 5s}\n"), file("hmq.json", ` {"port": "1999"}`)
	if _, err := Load(filepath.Join(dir, "missing"), nil); !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), "missing") {
		t.Errorf("a missing file: %v", err)
	}
	c, err := Load(ours, []string{"LINNET_LOG_LEVEL=error", config.FileVariable + "=none"})
	if err != nil || c.Log.Level != "error" || c.Sys.Interval != 5*time.Second {
		t.Errorf("a file below the environment: %v, %+v", err, c)
	}
	if c, err = Load("", []string{config.FileVariable + "=" + ours}); err != nil || c.Log.Level != "warn" {
		t.Errorf("a file that the environment names: %v, %+v", err, c)
	}
	if c, err = Load(theirs, []string{"LINNET_LISTENERS_0_ADDRESS=:1"}); err != nil || len(c.Listeners) != 1 || c.Listeners[0].Address != ":1" {
		t.Errorf("a file of hmq: %v, %+v", err, c)
	}
	if _, err = Load(file("both", "log: {level: loud}"), []string{"LINNET_SYS_INTERVAL=x"}); err == nil || !strings.HasPrefix(err.Error(), "2 errors") {
		t.Errorf("mistakes in file and environment: %v", err)
	}
}

// Files that are not ours, and cannot be run as they are, are known by their keys.
func TestHugeConfigurationIsRefusedByItsSize(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "log.csv")
	if err := os.WriteFile(name, make([]byte, maxConfigBytes+1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(name, nil); err == nil || !strings.Contains(err.Error(), "larger than 16 MiB") {
		t.Errorf("got %v", err)
	}
}

func TestLoadNamesTheImport(t *testing.T) {
	t.Parallel()
	const want = "2 errors in the configuration:\n" +
		"  f: this looks like a configuration file for comqtt; convert it with linnet config import comqtt f\n" +
		"  f:1:1: mqtt: unknown setting; use listeners: "
	if _, err := parse("f", []byte("mqtt:\n  tcp: :1883\n"), nil); err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("have\n%s\nwant\n%s", err, want)
	}
}

// Who names a listener in a file wants it, and not only if its port is free.
func TestLoadAsksForListeners(t *testing.T) {
	t.Parallel()
	for _, text := range []string{`{"wsPort": "1888"}`, "listeners: [{id: websocket, protocol: ws}]", "listener 9001\nprotocol websockets\n"} {
		c, err := parse("f", []byte(text), nil)
		if err != nil {
			t.Fatal(err)
		}
		if !c.ListenerRequested("websocket") {
			t.Errorf("nobody asked for the listener of %s", text)
		}
	}
}

// JSON is valid YAML, so an object may be in our format or in hmq's.
func TestLoadTellsObjectsApartByTheirKeys(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		text, problem string
		isHMQ         bool
	}{
		{text: "{\n\t\"listeners\": [{\"address\": \":1999\"}],\n\t\"sparkplug\": true\n}"},
		{text: `{"cluster": {"address": "127.0.0.1:7401"}, "data_dir": "d"}`},
		{text: `{listeners: [{address: ":1999"}]}`},
		{text: `{"port": "1999", "cluster": {"host": "", "port": ""}}`, isHMQ: true},
		{text: `{"cluster": {"address": "127.0.0.1:7401"}}`},
		{text: `{"cluster": {"addres": "127.0.0.1:7401"}}`, problem: "did you mean address?"}, //nolint:misspell // the typo under test
		{text: `{"cluster": {"host": "", "port": ""}}`, isHMQ: true},
		{text: `{}`, isHMQ: true},
		{text: `{"log": {"levell": "debug"}}`, problem: "log.levell: unknown setting; did you mean level?"},
		{text: `{"log": {"level": "debug"}`, problem: "invalid YAML"},
		{text: `{"port": "1999", "wsport": "1"}`, problem: `did you mean "wsPort"? (the file was read as hmq's JSON format)`},
		{text: `{"port": "1999",`, problem: "hmq's JSON format"},
	} {
		c, err := parse("f", []byte(tt.text), nil)
		switch {
		case tt.problem != "":
			if err == nil || !strings.Contains(err.Error(), tt.problem) {
				t.Errorf("%s: have %v, want %q in it", tt.text, err, tt.problem)
			}
		case err != nil:
			t.Errorf("%s: %v", tt.text, err)
		case (c.Imported != nil) != tt.isHMQ:
			t.Errorf("%s: imported as %+v", tt.text, c.Imported)
		}
	}
}

func TestLoadPointsToTheEMQXImport(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"emqx.conf":  "allow_anonymous = true\n",
		"braces":     "node {\n  name = \"emqx@127.0.0.1\"\n}\n",
		"dotted":     "## comment\nlisteners.tcp.default.bind = 1883\n",
		"base.hocon": "authentication = []\n",
	} {
		want := name + ": this looks like a configuration file for emqx; convert it with linnet config import emqx " + name
		if _, err := parse(name, []byte(text), nil); err == nil || err.Error() != want {
			t.Errorf("have %v\nwant %s", err, want)
		}
	}
	if _, err := parse("emqx.conf", []byte("log: {level: debug}"), nil); err != nil {
		t.Errorf("a valid file with EMQX's name: %v", err)
	}
}

func TestMissingFilesAreReportedWithOtherErrors(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "linnet.yaml")
	for other, want := range map[string]string{"log: {level: loud}": "log.level", "log: {output: file}": "log.output"} {
		if err := os.WriteFile(name, []byte("access: {password_file: nowhere}\nprofile: {cpu_file: created}\n"+other), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := LoadAndValidate(name, nil)
		problems, _ := errors.AsType[config.Problems](err)
		if len(problems) != 2 || problems[0].Error() != name+":1:25: access.password_file: nowhere does not exist" || problems[1].Key != want {
			t.Errorf("%s: %v", other, err)
		}
	}
}
