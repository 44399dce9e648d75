//go:build acceptance

package deploytest

import (
	"bufio"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// newVM returns a shell in an empty directory of the virtual machine that scripts/acceptance-vm.sh has started.
// /files has the Compose files, and the image and the package of this commit in new, and of release 0.4.0 in old.
func newVM(t *testing.T) *shell {
	t.Helper()
	dir := os.Getenv("LINNET_TEST_VM")
	if dir == "" {
		t.Fatal("run scripts/acceptance-vm.sh, which starts a virtual machine for this test")
	}
	conn, err := net.Dial("unix", filepath.Join(dir, "agent"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	responses := bufio.NewReader(conn)
	s := &shell{T: t, extra: patience, remote: func(script string) (string, error) {
		start := time.Now()
		out, err := askAgent(conn, responses, "[ -d /test ] || mkdir /test; cd /test; [ ! -e environment ] || . ./environment\n"+script)
		t.Logf("%4.0f s  %.100q", time.Since(start).Seconds(), script)
		return out, err
	}}
	if !filesCopied {
		host := &shell{T: t, dir: t.TempDir()}
		compose, _ := filepath.Abs("../docker")
		host.run(`mkdir new old; ln -s "$NEW"/linnet_*_{amd64.deb,image_amd64.tar} new; ln -s "$OLD"/linnet_*_{amd64.deb,image_amd64.tar} old
			cp "` + compose + `"/*.yaml .; tar -ch ./* | dd of="$LINNET_TEST_VM/files" bs=1M conv=notrunc`)
		t.Log(s.run("rm -rf /files; mkdir /files; tar -C /files -b 2048 -mxf /dev/files; dpkg-query -W systemd docker.io docker-compose mosquitto"))
		filesCopied = true
	}
	s.run("rm -r /test")
	return s
}

// filesCopied needs no lock, because the tests run one at a time.
var filesCopied bool

// askAgent has testdata/agent.sh run a script.
func askAgent(conn net.Conn, responses *bufio.Reader, script string) (string, error) {
	const timeout = 3 * patience // the CPU is emulated
	id := rand.Text()
	conn.SetDeadline(time.Now().Add(timeout + time.Minute))
	if _, err := fmt.Fprintln(conn, id, timeout.Seconds(), base64.StdEncoding.EncodeToString([]byte(script))); err != nil {
		return "", err
	}
	for {
		line, err := responses.ReadString('\n')
		if err != nil {
			return "", err
		}
		if response, ours := strings.CutPrefix(line, id+" "); ours { // others are for an interrupted run
			status, encoded, _ := strings.Cut(response, " ")
			out, err := base64.StdEncoding.DecodeString(encoded)
			if status != "0" {
				err = fmt.Errorf("exit status %s", status)
			}
			return strings.TrimSpace(string(out)), err
		}
	}
}

// manual returns a code block of the manual, by its index after a heading.
func (s *shell) manual(page, heading string, index int) string {
	s.Helper()
	text, err := os.ReadFile(filepath.Join("../..", page))
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	parts := strings.Split(section, "```")
	if len(parts) < 2*index+3 {
		s.Fatalf("%s has no code block %d under %q (%v)", page, index, heading, err)
	}
	_, block, _ := strings.Cut(parts[2*index+1], "\n")
	return block
}

const (
	operationsPage = "docs/scale/cluster-operations.md"
	recoveryPage   = "docs/scale/cluster-recovery.md"
)

// overwrite undoes leave, so that only a restore lets find succeed.
func (s *shell) overwrite(flags string) {
	s.Helper()
	s.await("mosquitto_pub -i durable -q 1 -r -t retained -m overwritten " + flags)
}

// guideUser is the user that the guides add.
const guideUser = "-u alice -P long-enough"

// carol is a user with a password that the API accepts.
const (
	carol    = "-u carol -P long-enough"
	addCarol = `curl -sS --fail-with-body --json '{"username": "carol", "password": "long-enough"}' http://127.0.0.1:8081/api/v1/users `
)
