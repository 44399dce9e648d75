//go:build acceptance

//acceptance:part install

package deploytest

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
)

// TestSameBytes builds again: offline, elsewhere, at another time, with other settings.
func TestSameBytes(t *testing.T) {
	s := newShell(t)
	s.extra = 25 * time.Minute // with ready files, nothing is compiled yet
	s.run(`tar -xzf "$NEW"/*_linux_$ARCH.tar.gz linnet; commit=$(go version -m linnet | sed -n 's/.*vcs.revision=//p')
		git clone -q "$DEPLOY/.." clone; umask 077; echo changed >>clone/README.md
		TZ=Asia/Tokyo GOAMD64=v3 CGO_ENABLED=1 GOPROXY=off clone/scripts/dist.sh -r "$commit" -o again linux/$ARCH
		cd "$NEW"; sha256sum -c SHA256SUMS; sha256sum -c "$OLDPWD/again/SHA256SUMS"`)
}

// TestContents: each program is for its platform, and has the modules that its SBOM and its notices name.
func TestContents(t *testing.T) {
	s := newShell(t)
	for sbom := range strings.FieldsSeq(s.run(`cd "$NEW"; ls *.cdx.json`)) {
		name := strings.TrimSuffix(sbom, ".cdx.json")
		parts := strings.Split(name, "_")
		system, label, stem := parts[2], parts[3], `"$NEW"/`+name
		unpack := "tar -xzf " + stem + ".tar.gz"
		if system == "windows" {
			unpack = "unzip -q " + stem + ".zip; mv linnet.exe linnet"
		}
		s.run("rm -rf ./*; "+unpack+`
			go version -m linnet | awk '$1 == "dep" { print $2 "@" $3 }' | sort >built; [ -s built ]
			sed -n 's/^======== \([^ ]*\): .*/\1/p' NOTICES | grep -v ^stdlib@ | sort -u | diff - built
			sed -n 's/.*"purl": "pkg:golang.\([^"]*\)".*/\1/p' `+stem+`.cdx.json | grep -v -e ^stdlib@ -e linnetmq | sed s/%2B/+/ | sort | diff - built
			grep -q "$(sha256sum <linnet | cut -c-64)" `+stem+`.cdx.json
			go version -m linnet`, "GOOS="+system+"\n", "GOARCH="+strings.TrimSuffix(label, "v7")+"\n", "CGO_ENABLED=0")
		if system == "linux" {
			s.run(`tar -xOf "$NEW"/linnet_*_image_` + label + `.tar --wildcards '*.tar.gz' | tar -xzO usr/bin/linnet | cmp - linnet
				dpkg-deb --fsys-tarfile "$NEW"/linnet_*_` + strings.Replace(label, "armv7", "armhf", 1) + `.deb | tar -xO ./usr/bin/linnet | cmp - linnet`)
		}
		t.Log(system, label)
	}
}

// TestArchives runs each program for Linux that was built, and starts it again on its store.
func TestArchives(t *testing.T) {
	emulators := map[string]string{"amd64": "qemu-x86_64", "arm64": "qemu-aarch64", "armv7": "qemu-arm"}
	delete(emulators, runtime.GOARCH)
	for archive := range strings.FieldsSeq(newShell(t).run(`cd "$NEW"; ls *_linux_*.tar.gz`)) {
		label := strings.Split(strings.TrimSuffix(archive, ".tar.gz"), "_")[3]
		t.Run(label, func(t *testing.T) {
			s := newShell(t)
			s.run(`tar -xzf "$NEW"/` + archive)
			_, stop := s.start(emulators[label] + " ./linnet --data data")
			s.leave("")
			stop()
			s.start(emulators[label] + " ./linnet --data data")
			s.find("")
		})
	}
}

// TestArchiveUpgrade: all stays in the folder where the archive is unpacked, also at an upgrade.
func TestArchiveUpgrade(t *testing.T) {
	s := newShell(t)
	elsewhere := t.TempDir()
	s.prefix = []string{"env", "HOME=" + elsewhere, "TMPDIR=" + elsewhere}
	s.run(`tar -xzf "$OLD"/*_linux_$ARCH.tar.gz; ./linnet setup --host localhost --user alice --password-file <(echo s3cret)`)
	pid, stop := s.start("./linnet -c linnet.yaml")
	s.leave(alice)
	s.run(fmt.Sprintf(`tar -xzf "$NEW"/*_linux_$ARCH.tar.gz; ./linnet upgrade; test /proc/$(pgrep -P %d)/exe -ef linnet`, pid))
	s.find(alice)
	stop()
	if left := s.run(`ls -A "$HOME"`); left != "" {
		t.Errorf("outside of its folder there is %s", left)
	}
}

// TestSmokeTest starts the release files as the workflow does.
func TestSmokeTest(t *testing.T) {
	s := newContainers(t)
	s.run(`"$DEPLOY/../scripts/smoke-test.sh" "$NEW" linux/$ARCH`)
	s.nothingLeft()
}

// TestPublish pushes to a registry as the workflow does, and pulls.
func TestPublish(t *testing.T) {
	s := newShell(t)
	s.run(`cd "$DEPLOY/.."; actionlint`)
	s.put("registry.yml", "{version: 0.1, http: {addr: '127.0.0.1:5000'}, storage: {filesystem: {rootdirectory: registry}}}")
	s.put("registries.conf", "[[registry]]\nlocation = 'localhost:5000'\ninsecure = true\n")
	t.Setenv("CONTAINERS_REGISTRIES_CONF", s.dir+"/registries.conf")
	s.start("docker-registry serve registry.yml")
	s.await("curl -f http://localhost:5000/v2/")
	s.atEnd("podman rmi -af")
	s.run(`helm() { command helm "$@" --plain-http; }; export -f helm
		"$DEPLOY/../scripts/publish.sh" "$NEW" localhost:5000/mq
		v=` + s.version("$NEW") + `
		podman run --rm localhost:5000/mq/linnet:$v version
		podman inspect --format '{{.HealthCheck}}' localhost:5000/mq/linnet:$v | grep healthcheck
		podman run --rm localhost:5000/mq/linnet-homeassistant:$v version
		curl -fsH 'Accept: application/vnd.docker.distribution.manifest.list.v2+json' http://localhost:5000/v2/mq/linnet/manifests/$v >list
		[ $(grep -o '"architecture"' list | wc -l) = $(ls "$NEW"/*_image_* | wc -l) ]
		[ ! -e "$NEW"/*_image_armv7.tar ] || grep '"variant": *"v7"' list
		helm template oci://localhost:5000/mq/charts/linnet --version $v | grep "localhost:5000/mq/linnet:$v"`)
}
