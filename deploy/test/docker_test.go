package deploytest

import (
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// compose reads a file as Docker Compose does, in a folder that has nothing else.
func compose(t *testing.T, name string) *types.Project {
	t.Helper()
	project, err := loader.LoadWithContext(t.Context(), types.ConfigDetails{
		WorkingDir: t.TempDir(), ConfigFiles: types.ToConfigFiles([]string{"../docker/" + name}), Environment: types.Mapping{},
	}, func(o *loader.Options) { o.Profiles = []string{"*"} })
	if err != nil {
		t.Fatal(err)
	}
	return project
}

// TestCompose: each broker has a volume of its own, also beside those of the other file.
func TestCompose(t *testing.T) {
	t.Parallel()
	owners := map[string]string{}
	for _, file := range []string{"compose.yaml", "cluster.yaml"} {
		project := compose(t, file)
		for name, s := range project.Services {
			if s.Image != "ghcr.io/linnetmq/linnet:latest" || s.Build != nil {
				t.Errorf("%s has the image %s, or needs a clone", name, s.Image)
			}
			if s.Environment["LINNET_CLUSTER_JOIN"] != nil { // an edge node has no data
				continue
			}
			data := s.Volumes[0]
			volume := project.Volumes[data.Source].Name
			if data.Type != types.VolumeTypeVolume || data.Target != "/data" || !strings.HasPrefix(volume, "linnet") || owners[volume] != "" {
				t.Errorf("%s has %v as the volume %q, which is also of %q", name, data, volume, owners[volume])
			}
			owners[volume] = name
		}
	}
	if len(owners) != 5 {
		t.Errorf("volumes: %v", owners)
	}
}

// TestComposeCluster: each broker has a name and a certificate of its own, and knows the others.
func TestComposeCluster(t *testing.T) {
	t.Parallel()
	project := compose(t, "cluster.yaml")
	for _, name := range []string{"linnet-a", "linnet-b", "linnet-c"} {
		env := project.Services[name].Environment.ToMapping()
		if env["LINNET_CLUSTER_ADDRESS"] != name+":7401" || !strings.Contains(env["LINNET_CLUSTER_MACHINES"], name+":7401") ||
			env["LINNET_CLUSTER_CERT_FILE"] != "/certificates/"+name+".pem" || env["LINNET_CLUSTER_KEY_FILE"] != "/certificates/"+name+".key" {
			t.Errorf("%s: %v", name, env)
		}
	}
	data := project.Services["linnet-a"].Environment.ToMapping()
	_, issued, _ := strings.Cut(strings.Join(project.Services["certificates"].Command, " "), "--edge ")
	for _, name := range []string{"edge-1", "edge-2"} {
		env := project.Services[name].Environment.ToMapping()
		if env["LINNET_CLUSTER_JOIN"] != data["LINNET_CLUSTER_MACHINES"] || data["LINNET_CLUSTER_ALLOW_JOIN"] != "true" ||
			env["LINNET_CLUSTER_CERT_FILE"] != "/certificates/"+issued+".pem" {
			t.Errorf("%s cannot join: %v", name, env)
		}
	}
}
