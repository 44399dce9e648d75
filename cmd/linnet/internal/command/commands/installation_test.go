package commands

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/test/need"
)

// imageWith makes a new directory the root of the image, with files given as NAME or NAME=CONTENT, the oldest first.
// An @ stands for that directory.
func imageWith(t *testing.T, files ...string) (expand func(string) string) {
	t.Helper()
	need.Unix(t, "the container image")
	root := t.TempDir()
	expand = strings.NewReplacer("@", root).Replace
	for i, file := range append([]string{"data/.keep"}, files...) {
		name, content, _ := strings.Cut(expand(file), "=")
		name, at := filepath.Join(root, name), time.Unix(int64(1e9+i), 0)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600), os.Chtimes(name, at, at)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv(config.ImageVariable, root)
	t.Setenv(config.DefaultDataVariable, root+"/data")
	t.Chdir(root + "/data")
	return expand
}

func TestInstalledDataDirectory(t *testing.T) {
	const (
		mosquitto = "mosquitto/config/mosquitto.conf=persistence_location "
		kept      = "using the existing data in"
		refused   = "would ignore a broker's data in "
	)
	for _, tt := range []struct {
		name, files, variable, flags, want, warning, refusal string
	}{
		{name: "default", want: "@/data"},
		{name: "another flag", flags: "--allow-anonymous", files: "data/store/a", want: "@/data"},
		{name: "variable", variable: "@/new", want: "@/new"},
		{name: "file", files: "c.yaml=data_dir: @/new", flags: "-c @/c.yaml", want: "@/new"},
		{name: "only a password file", files: "data/users", variable: "@/new", want: "@/new"},
		{name: "old store", files: "data/store/a", variable: "@/new", want: "@/data", warning: kept},
		{name: "old cluster node", files: "data/cluster/a", variable: "@/new", want: "@/data", warning: kept},
		{name: "old state without a store", files: "data/bans.json", variable: "@/new", want: "@/data", warning: kept},
		{name: "store was moved", files: "new/store/a,data/admin-secret,data/data-location=@/data", variable: "@/new", want: "@/new"},
		{name: "both", files: "new/store/a,data/store/a", variable: "@/new", want: "@/new", refusal: refused + "@/data"},
		{name: "both, old one in use", files: "data/store/a,new/store/a,data/data-location=@/data", variable: "@/new", want: "@/data", refusal: refused + "@/new"},
		{name: "both, new one in use", files: "data/store/a,new/store/a,data/data-location=@/new", variable: "@/new", want: "@/new", refusal: refused + "@/data"},
		{name: "both, with the flag", files: "data/store/a,new/store/a", variable: "@/new", flags: "--data @/new", want: "@/new"},
		{name: "bans were left behind", files: "data/bans.json,new/store/a", variable: "@/new", want: "@/new", refusal: refused + "@/data"},
		{name: "volume is missing", files: "data/store/a,data/data-location=@/new", variable: "@/new", want: "@/new", refusal: refused + "@/data"},
		{name: "only an old secret", files: "data/admin-secret", variable: "@/new", want: "@/data", warning: kept},
		{name: "old volume beside the default", files: "linnet-data/store/a,data/store/a", want: "@/data", refusal: refused + "@/linnet-data"},
		{name: "old volume beside an empty directory", files: "linnet-data/store/a,data/linnet-data/.keep", want: "@/linnet-data", warning: kept},
		{name: "old relative path beside an empty directory", files: "state/store/a,data/state/.keep", variable: "state", want: "@/state", warning: kept},
		{name: "Mosquitto, old command", files: "linnet-data/store/a," + mosquitto + "@/mosquitto/data", want: "@/linnet-data", warning: kept},
		{name: "Mosquitto, both", files: "data/store/a,mosquitto/data/linnet/store/a," + mosquitto + "@/mosquitto/data", want: "@/mosquitto/data/linnet", refusal: refused + "@/data"},
		{name: "setting was lost", files: "new/store/a,data/data-location=@/new", want: "@/new", warning: kept},
		{name: "setting is the default again", files: "new/store/a,data/admin-secret,data/data-location=@/new", variable: "@/data", want: "@/new", warning: kept},
		{name: "directory was moved back", files: "data/store/a,data/data-location=@/new", want: "@/data"},
		{name: "setting was changed", files: "new/store/a,data/data-location=@/new", variable: "@/other", want: "@/new", warning: kept},
		{name: "setting was changed, and the data moved", files: "other/store/a,new/admin-secret,data/data-location=@/new", variable: "@/other", want: "@/other"},
		{name: "flag was used once", files: "data/store/a,flag/store/a,data/data-location=@/flag", variable: "@/data", want: "@/flag", refusal: refused + "@/data/store;"},
		{name: "flag was lost", files: "data/store/a,flag/store/a,data/data-location=@/flag", want: "@/flag", refusal: refused + "@/data/store;"},
		{name: "old volume, and a setting", files: "linnet-data/store/a", variable: "@/data", want: "@/linnet-data", warning: kept},
		{name: "old volume beside a setting's data", files: "linnet-data/store/a,new/store/a", variable: "@/new", want: "@/new", refusal: refused + "@/linnet-data/store;"},
		{name: "unused volume, and a setting", files: "linnet-data/.keep", variable: "@/data", want: "@/data"},
		{name: "one inside the other", files: "data/linnet/store/a,data/cluster/ca.pem", variable: "@/data/linnet", want: "@/data/linnet", refusal: refused + "@/data/cluster;"},
		{name: "old command, new volume", files: "linnet-data/.keep", want: "@/linnet-data", warning: kept},
		{name: "unused volume", files: "linnet-data/.keep,data/store/a", want: "@/data"},
		{name: "old command without --data", files: "linnet-data/store/a", want: "@/linnet-data", warning: kept},
		{name: "old working directory", files: "data/linnet-data/store/a", want: "linnet-data", warning: kept},
		{name: "old relative paths", files: "c.yaml=data_dir: state,state/store/a", flags: "-c c.yaml", want: "@/state"},
		{name: "old relative flag", files: "data/store/a", flags: "--data data", want: "@/data", warning: "make the path absolute"},
		{name: "flag wins", files: "data/store/a", flags: "--data @/flag", want: "@/flag"},
		{name: "flag overrides", variable: "@/new", flags: "--data @/flag", want: "@/flag", warning: "overrides the configured data directory @/new"},
		{name: "Mosquitto", files: mosquitto + "@/mosquitto/data", want: "@/mosquitto/data/linnet"},
		{name: "Mosquitto, relative", files: "mosquitto/data/a," + mosquitto + "mosquitto/data", want: "@/mosquitto/data/linnet"},
		{name: "Mosquitto, old store", files: "data/store/a," + mosquitto + "@/mosquitto/data", want: "@/data", warning: kept},
	} {
		t.Run(tt.name, func(t *testing.T) {
			expand := imageWith(t, strings.FieldsFunc(tt.files, func(r rune) bool { return r == ',' })...)
			t.Setenv("LINNET_DATA_DIR", expand(tt.variable))
			t.Setenv("LINNET_VERSION", "1.0.0") // from Compose's .env
			var f serveFlags
			flags := pflag.NewFlagSet("", pflag.ContinueOnError)
			f.register(flags)
			if err := flags.Parse(strings.Fields(expand(tt.flags))); err != nil {
				t.Fatal(err)
			}
			cfg, err := f.config(flags, os.Environ())
			if err != nil {
				t.Fatal(err)
			}
			warnings := strings.Join(cfg.PathWarnings(), "\n")
			if cfg.DataDir != expand(tt.want) || !strings.Contains(warnings, expand(tt.warning)) || tt.warning == "" && warnings != "" {
				t.Errorf("got %s with the warnings %q", cfg.DataDir, warnings)
			}
			if err := cfg.CheckDataDir(); (err != nil) != (tt.refusal != "") || err != nil && !strings.Contains(err.Error(), expand(tt.refusal)) {
				t.Errorf("got the refusal %v", err)
			}
			if found := config.FindData(); tt.flags == "" && cfg.Imported == nil && found != cfg.DataDir {
				t.Errorf("commands use %s", found)
			}
		})
	}
}

func TestBrokerRefusesToIgnoreData(t *testing.T) {
	expand := imageWith(t, "data/store/a", "linnet-data/store/a", "c.yaml=listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: 'off'}")
	for _, command := range []string{"config check @/c.yaml", "serve -c @/c.yaml"} {
		var out strings.Builder
		if code := Main(strings.Fields(expand(command)), nil, &out, &out); code != 1 || !strings.Contains(out.String(), expand("using @/data would ignore a broker's data in @/linnet-data")) {
			t.Errorf("%s exits with %d: %s", command, code, &out)
		}
	}
}

func TestCommandsFindInstalledData(t *testing.T) {
	expand := imageWith(t, "data/data-location=@/flag\n", "flag/admin-secret", "data/store/a")
	if got := config.FindData(); got != expand("@/flag") {
		t.Errorf("the broker's directory is not found: %s", got)
	}
	expand = imageWith(t, "c.yaml=data_dir: @/new")
	t.Setenv(config.FileVariable, expand("@/c.yaml"))
	var out strings.Builder
	if Main([]string{"store", "check"}, nil, &out, &out); !strings.Contains(out.String(), expand("@/new")) {
		t.Errorf("a new container ignores the file: %s", &out)
	}
}

func TestInstallationHints(t *testing.T) {
	imageWith(t, "mosquitto/config/a")
	mosquitto, image, unit := config.InstallationOf(os.Environ()), config.Installation{DataDir: "/data", ImageRoot: t.TempDir()}, config.Installation{DataDir: "/d"}
	for _, tt := range []struct {
		in      config.Installation
		command string
		err     error
		want    string
	}{
		{config.Installation{}, "serve", fs.ErrPermission, ""},
		{image, "serve", errors.New("the remote server says: permission denied"), ""},
		{image, "serve", fs.ErrPermission, "chown -R"},
		{image, "serve", syserr.EROFS, "writable volume"},
		{image, "/usr/sbin/mosquitto", errors.New("unknown command"), "remove the container's command"},
		{mosquitto, "serve", fs.ErrPermission, "--user 1883:1883"},
		{unit, "serve", fs.ErrPermission, "install -d"},
		{unit, "serve", syserr.EROFS, "ReadWritePaths="},
	} {
		var problems config.Problems
		problems.Add(config.Place{}, "data_dir", "%v", tt.err)
		_, hint, _ := strings.Cut(withInstallationHint(problems, tt.in, []string{tt.command}).Error(), "hint:")
		if !strings.Contains(hint, tt.want) || tt.want == "" && hint != "" {
			t.Errorf("%v: got %q", tt, hint)
		}
	}
}
