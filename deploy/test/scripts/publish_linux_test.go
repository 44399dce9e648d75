package scripts

import (
	"fmt"
	"testing"
)

// newRelease creates a repository with tags, and release files in dist. The fakes record destinations in "pushed".
func newRelease(t *testing.T, version, tags string) sandbox {
	t.Helper()
	s := newSandbox(t, "git", "gzip", "sha256sum", "tar")
	s.fake("podman", `[ "$2" != push ] || echo "${!#}" >>pushed`)
	s.fake("helm", `echo "$3" >>pushed`)
	s.run(fmt.Sprintf(`git init -q; git add scripts; git -c user.name=test -c user.email=test@example.com commit -qm test
		for tag in %s; do git tag $tag; done
		v=%s; mkdir dist linnet; echo '  repository: elsewhere' >linnet/values.yaml; tar -czf dist/linnet-$v.tgz linnet
		touch pushed; cd dist; touch linnet_${v}_{image,homeassistant}_amd64.tar; sha256sum linnet* >SHA256SUMS`, tags, version))
	return s
}

func TestLatestNeverMovesBackward(t *testing.T) {
	for _, tt := range []struct {
		name, version, tags string
		latest              bool
	}{
		{"first release", "0.4.0", "", true},
		{"highest release", "0.10.0", "v0.9.0 v0.10.0-rc.1 v0.10.0", true},
		{"patch for an older line", "0.9.1", "v0.9.0 v0.10.0 v0.9.1", false},
		{"patch while the next line is a candidate", "0.9.1", "v0.9.1 v1.0.0-rc.1 wip", true},
		{"candidate", "1.0.0-rc.1", "v0.9.0 v1.0.0-rc.1", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newRelease(t, tt.version, tt.tags)
			s.equal("scripts/is-latest.sh v"+tt.version, fmt.Sprint(tt.latest))
			s.run("scripts/publish.sh dist registry.invalid")
			var want string
			for _, image := range []string{"linnet", "linnet-homeassistant"} {
				want += fmt.Sprintf("docker://registry.invalid/%s:%s\n", image, tt.version)
				if tt.latest {
					want += fmt.Sprintf("docker://registry.invalid/%s:latest\n", image)
				}
			}
			s.equal("cat pushed", want+"oci://registry.invalid/charts")
		})
	}
}

func TestPublishRefusesShallowClone(t *testing.T) {
	s := newRelease(t, "0.9.1", "v0.9.1")
	s.run(`git clone -q --depth 1 "file://$PWD" shallow; ! shallow/scripts/publish.sh dist registry.invalid`, "needs a full clone")
	s.equal("cat pushed", "")
}
