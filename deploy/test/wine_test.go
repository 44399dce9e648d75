//go:build acceptance

//acceptance:part wine

package deploytest

import (
	"path"
	"strconv"
	"strings"
	"testing"
	"time"
)

// startWine unpacks Wine into root, and returns a shell in there.
func startWine(s *shell) *shell {
	s.Helper()
	s.run(`mkdir root; tar -C root -xf "$ROOTS/wine.tar"`)
	pid, _ := s.start(`unshare --pid --mount --kill-child sh -ec 'mount -t proc proc root/proc; exec chroot root sleep infinity'`)
	first := s.await("pgrep -x sleep -P " + strconv.Itoa(pid))
	s.atEnd("kill -KILL " + first) // ends all processes of the namespace
	in := &shell{T: s.T, dir: s.dir}
	in.prefix = []string{"nsenter", "--pid", "--mount", "--root", "--wd", "-t", first, "env", "-u", "TMPDIR", "WINEPREFIX=/wine", "WINEDEBUG=-all"}
	return in
}

// TestWindowsPackages runs the tests of Windows' error numbers and permissions. It lists those that need a facility
// which a program without Linnet's code finds missing in Wine.
func TestWindowsPackages(t *testing.T) {
	s := newShell(t)
	s.extra = 15 * time.Minute // for compiling
	in := startWine(s)
	in.run("mkdir /wine; wineserver -p; wine wineboot")
	s.run(`GOOS=windows go build -C "$DEPLOY/test" -o "$PWD/root/facilities.exe" ./testdata/facilities`)
	missing := in.run("wine /facilities.exe")
	t.Log(missing)
	for _, tt := range []struct{ dir, tests, needs string }{
		{"internal/wholefile", "TestSecretsInAPublicFolder|TestSyncDir|TestReplaceThatFails", ""},
		{"internal/wholefile", "TestReplace$|TestLinkToNothingYet", "symbolic links"},
		{"internal/syserr", "TestSocketErrors", ""},
		{"internal/datagram", "TestPortInUse", ""},
		{"listeners", "TestListenErrorsNameAddressAndRemedy|TestOnlyARefusalShowsAStaleSocket", ""},
		{"listeners", "TestUnixStaleSocketIsRemoved|TestUnixRefusals", "Unix sockets"},
		{"listeners/quic", "TestListenErrors", "UDP"},
		{"hooks/storage/pebble", "TestLocked", ""},
		{"hooks/bridge/broker", "TestRefusalsAreExplained", "UDP"}, // to reserve a port
		{"hooks/bridge/rocketmq", "TestLogin", ""},
		{"cmd/linnet/internal/serve", "TestTakenPortOfWebSocket", ""},
	} {
		if tt.needs != "" && strings.Contains(missing, "lacks "+tt.needs) {
			t.Logf("not run, because Wine lacks %s: %s in %s", tt.needs, tt.tests, tt.dir)
			continue
		}
		t.Run(path.Base(tt.dir), func(t *testing.T) {
			s, in := *s, *in
			s.T, in.T = t, t
			s.run(`GOOS=windows go test -C "$DEPLOY/.." -c -vet=off -o "$PWD/root/test.exe" ./` + tt.dir)
			out := in.run("wine /test.exe -test.v -test.run '" + tt.tests + "'")
			for name := range strings.SplitSeq(tt.tests, "|") {
				in.has(tt.tests, out, []string{"\n--- PASS: " + strings.TrimSuffix(name, "$")})
			}
		})
	}
}

// TestWindowsService runs under Wine, which has a service manager, but knows nothing of
// accounts and their rights.
func TestWindowsService(t *testing.T) {
	s := newShell(t)
	in := startWine(s)
	s.run(`unzip -q -d root/new "$NEW"/*_windows_$ARCH.zip; cp -r root/new root/old; echo older >>root/old/linnet.exe`)
	const (
		program = `"/wine/drive_c/Program Files/Linnet/linnet.exe"`
		home    = "/wine/drive_c/ProgramData/Linnet"
	)
	in.atEnd("tail " + home + "/linnet.log")
	// Wine gives a service ten seconds to start, which is too few on a busy machine.
	in.run(`mkdir /wine; wine reg add 'HKLM\System\CurrentControlSet\Control' /v ServicesPipeTimeout /d 60000 /f
		wineserver -k; wineserver -w; wineserver -p; wine wineboot`)

	in.run("wine /old/linnet.exe service install", "is running and will start with Windows")
	in.run(`echo s3cret >/password; wine /old/linnet.exe setup --dir 'C:\ProgramData\Linnet' --host localhost --user alice --password-file /password`, "Restart-Service")
	in.run("wine net stop linnet; wine net start linnet")
	s.leave(alice)
	s.fails("mosquitto_pub -t a -m b", "Connection Refused")

	in.run("cp " + home + "/linnet.yaml /good; echo 'quues: {}' >>" + home + "/linnet.yaml")
	in.fails("wine /new/linnet.exe service install", "nothing was installed", "quues")
	in.run("cmp /old/linnet.exe " + program + "; cp /good " + home + "/linnet.yaml")
	in.run("wine /new/linnet.exe service install; cmp /new/linnet.exe " + program)
	s.find(alice)
	in.run("cd /; wine /new/linnet.exe stats")

	// It starts with the system.
	in.run("wineserver -k; wineserver -w; wineserver -p; wine wineboot")
	s.await("mosquitto_sub -t retained -C 1 -W 5 " + alice)

	// A full log file is rotated, although Windows cannot rename an open file.
	in.run("wine net stop linnet; truncate -s 100M " + home + "/linnet.log; wine net start linnet")
	in.await("ls " + home + "/linnet-*.log")

	in.run("mv " + home + "/users /users")
	in.fails("wine /new/linnet.exe service install", "linnet.log")
	in.run("tail -n 1 "+home+"/linnet.log", "service stopped", "users")

	in.run("wine /new/linnet.exe service remove; test ! -e \"$(dirname " + program + ")\"")
	in.fails("wine /new/linnet.exe service remove", "not installed")
}
