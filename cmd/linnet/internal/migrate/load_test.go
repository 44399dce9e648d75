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
	if _, err = Load(file("both", "log: {level: loud}"), []string{"LINNET_SYS_INTERVAL=x"}); err == nil || !strings.HasPrefix(err.Error(), "2 mistakes") {
		t.Errorf("mistakes in file and environment: %v", err)
	}
}

// Files that are not ours, and cannot be run as they are, are known by their keys.
func TestLoadNamesTheImport(t *testing.T) {
	t.Parallel()
	const want = "2 mistakes in the configuration:\n" +
		"  f: this looks like a file of comqtt: linnet config import comqtt f prints the equivalent\n" +
		"  f:1:1: mqtt: there is no such key: write listeners: "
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
