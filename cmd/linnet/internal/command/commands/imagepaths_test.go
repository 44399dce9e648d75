package commands

import (
	"strings"
	"testing"
)

func TestCommandsFindInputsUnderTheImageRoot(t *testing.T) {
	const acl = "allow clientid * all #"
	for _, tt := range []struct {
		command, want string
		warns         bool
	}{
		{"acl import mosquitto mnt/mosquitto", "in/root", true},
		{"acl import mosquitto both", "in/data", false},
		{"acl explain --acl-file mnt/acl --client mnt --action publish --topic mnt", "@/mnt/acl", true},
		{"passwd add mnt/users mnt --password-file mnt/password", "using @/mnt/users", true},
		{"passwd add new mnt --password-file @/mnt/password", "", false},
		{"config import mosquitto @/mnt/conf --dir mnt", "", false},
	} {
		t.Run(tt.command, func(t *testing.T) {
			expand := imageWith(t, "mnt/mosquitto=topic in/root", "both=topic in/root", "data/both=topic in/data", "mnt/acl="+acl,
				"mnt/users", "mnt/password=a-password", "mnt/conf=listener 1883")
			var out strings.Builder
			code := Main(strings.Fields(expand(tt.command)), strings.NewReader(""), &out, &out)
			if got := out.String(); code != 0 || !strings.Contains(got, expand(tt.want)) || strings.Contains(got, "make the path absolute") != tt.warns {
				t.Errorf("exit code %d: %s", code, got)
			}
		})
	}
	root := All()
	for command := range inputArguments {
		if find(root, command).CommandPath() != "linnet "+command {
			t.Errorf("there is no command %q", command)
		}
	}
}
