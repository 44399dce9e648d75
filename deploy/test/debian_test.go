//go:build acceptance

//acceptance:part install

package deploytest

import (
	"fmt"
	"testing"
)

const (
	nspawn     = "systemd-nspawn -q -D root --register=no --keep-unit --resolv-conf=off --timezone=off --link-journal=no "
	installOld = "apt-get install -y /old.deb"
	installNew = "apt-get install -y /new.deb"
	// ours lists what has our name.
	ours = `find /etc /usr /var -name '*linnet*' -not -path '/var/lib/linnet/*' -not -path '/etc/linnet/*' | sort | xargs`
)

func newDebian(t *testing.T) *shell {
	s := newShell(t)
	s.run(`mkdir root; tar -C root -xf "$ROOTS/debian.tar"; cp "$OLD"/*_$ARCH.deb root/old.deb; cp "$NEW"/*_$ARCH.deb root/new.deb`)
	return s
}

// boot starts systemd there, and returns a shell inside.
func boot(s *shell) (inside *shell, halt func()) {
	s.Helper()
	pid, halt := s.start(nspawn + "--boot --console=read-only")
	init := s.await(fmt.Sprint("pgrep -x systemd -P ", pid))
	inside = &shell{T: s.T, dir: s.dir, prefix: []string{"nsenter", "-a", "-t", init, "env", "-u", "TMPDIR"}}
	inside.await("systemctl is-active multi-user.target")
	inside.atEnd("journalctl -u linnet -n 20")
	return inside, halt
}

func TestDebian(t *testing.T) {
	s := newDebian(t)
	in, _ := boot(s)
	in.run(installOld)
	in.run("linnet healthcheck; linnet setup --dir /etc/linnet --host localhost --user alice --password-file <(echo s3cret)", "systemctl restart linnet")
	in.run("systemctl restart linnet")
	const secure = alice + " -h localhost -p 8883 --cafile root/etc/linnet/certs/ca.pem"
	s.leave(secure)
	s.fails("mosquitto_pub -t a -m b", "Connection Refused")

	const pid = "systemctl show -P MainPID linnet"
	before := in.run(pid)
	if in.run(installNew); in.run(pid) == before {
		t.Error("the old program still runs")
	}
	s.find(secure)
	in.run("systemctl reload linnet; linnet upgrade; systemctl is-active linnet; test -s /usr/share/man/man1/linnet.1.gz -a -s /usr/share/man/man1/linnet-serve.1.gz")

	// Certificates that root makes, and a file that /etc/default/linnet names.
	in.run(`linnet certs --dir /etc/linnet/other; echo 'listeners: [{address: "127.0.0.1:1885"}]' >/etc/linnet/other.yaml
		echo 'LINNET_OPTS="-c /etc/linnet/other.yaml --cert /etc/linnet/other/server.pem --key /etc/linnet/other/server.key"' >>/etc/default/linnet
		systemctl restart linnet`)
	s.run("mosquitto_pub -p 1885 -t a -m b; mosquitto_pub -h localhost -p 8883 --cafile root/etc/linnet/other/ca.pem -t a -m b")
	in.run("sed -i '$d' /etc/default/linnet")

	// systemd holds the port.
	in.run(`cp /usr/share/doc/linnet/examples/linnet.socket /etc/systemd/system
		systemctl daemon-reload; systemctl stop linnet; systemctl start linnet.socket`)
	s.run("mosquitto_pub -q 1 -t a -m b " + alice)
	in.run("systemctl stop linnet.socket linnet; rm /etc/systemd/system/linnet.socket; systemctl daemon-reload; systemctl start linnet")

	in.run("apt-get remove -y linnet")
	in.fails("systemctl is-active linnet")
	in.run(installOld + "; systemctl is-enabled linnet; systemctl is-active linnet")
	in.run("systemctl disable --now linnet; " + installNew)
	in.fails("systemctl is-enabled linnet || systemctl is-active linnet")

	if left := in.run("apt-get purge -y linnet >/dev/null 2>&1; " + ours); left != "/etc/linnet /var/lib/linnet" {
		t.Errorf("after a purge there are %s", left)
	}
	if left := in.run("rm -r /etc/linnet /var/lib/linnet; deluser linnet >/dev/null 2>&1; grep linnet /etc/passwd /etc/group || true; " + ours); left != "" {
		t.Errorf("at last there is %s", left)
	}
}

// TestDebianImage installs where systemd does not run yet.
func TestDebianImage(t *testing.T) {
	s := newDebian(t)
	s.run(nspawn + "--pipe " + installNew)
	in, _ := boot(s)
	in.await("systemctl is-active linnet; linnet healthcheck")
}

// TestUnitWithoutPackage installs the program and the unit of an archive.
func TestUnitWithoutPackage(t *testing.T) {
	s := newDebian(t)
	s.run(`mkdir root/old root/new; tar -C root/old -xzf "$OLD"/*_linux_$ARCH.tar.gz; tar -C root/new -xzf "$NEW"/*_linux_$ARCH.tar.gz`)
	in, _ := boot(s)
	in.run(`cd /old; useradd --system --user-group linnet && install -d -g linnet -m 0750 /etc/linnet
		install linnet /usr/bin && cp linnet.service /etc/systemd/system
		systemctl enable --now linnet
		linnet setup --dir /etc/linnet --host localhost --user alice --password-file <(echo s3cret); systemctl restart linnet`)
	s.leave(alice)
	s.fails("mosquitto_pub -t a -m b", "Connection Refused")
	in.run("cd /new; install linnet /usr/bin; linnet upgrade; test /proc/$(systemctl show -P MainPID linnet)/exe -ef /usr/bin/linnet")
	s.find(alice)
	in.run("systemctl disable --now linnet; rm /usr/bin/linnet /etc/systemd/system/linnet.service; rm -r /etc/linnet /var/lib/linnet; userdel linnet")
	if left := in.run("grep linnet /etc/passwd /etc/group || true; " + ours); left != "" {
		t.Errorf("at last there is %s", left)
	}
}

func TestLintian(t *testing.T) {
	s := newShell(t)
	s.run(`lintian --allow-root --fail-on error,warning "$NEW"/*_$ARCH.deb`)
}
