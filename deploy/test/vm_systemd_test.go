//go:build acceptance

//acceptance:part vm

package deploytest

import (
	"strings"
	"testing"
)

const removeService = `systemctl disable --now linnet.socket || true; rm -rf /etc/systemd/system/linnet.{socket,service.d}
	dpkg --purge linnet; rm -rf /etc/linnet /var/lib/linnet* /srv/linnet /mnt/{backups,archive}`

func newService(t *testing.T) *shell {
	s := newVM(t)
	s.atEnd("journalctl -u linnet -n 25 -o cat; " + removeService)
	return s
}

func TestVMPackage(t *testing.T) {
	s := newService(t)
	s.run("cp /files/new/*.deb .\n" + s.manual("docs/guides/deploying.md", "Debian", 0))
	s.run("echo long-enough | linnet users add carol --publish '#' --subscribe '#'; cp /etc/linnet/certs/ca.pem .")
	const secure = carol + " -h localhost -p 8883 --cafile ca.pem"
	s.leave(secure)
	s.fails("mosquitto_pub -t a -m b", "Connection Refused")

	s.run(s.manual("docs/guides/deploying.md", "Debian", 1) + "cat >>/etc/linnet/linnet.yaml <<END\n" + s.manual("docs/guides/backup.md", "Schedule backups", 0) + "END")
	s.run("runuser -u linnet linnet config check /etc/linnet/linnet.yaml")
	s.run(s.manual("docs/guides/deploying.md", "Socket activation", 0))
	s.await("ls /mnt/backups/linnet/*.tar")
	s.run("systemctl stop linnet; mosquitto_pub -h 127.0.0.1 -q 1 -t a -m b " + carol)
	s.run("linnet upgrade; mosquitto_pub -h localhost -q 1 -t a -m b " + carol)
	s.fails("mosquitto_pub -h 127.0.0.2 -q 1 -t a -m b " + carol)

	s.fails("echo 'quues: {}' >>/etc/linnet/linnet.yaml; systemctl reload linnet")
	s.run("systemctl is-active linnet; journalctl -u linnet -n 9 -o cat", "quues")
	s.run("sed -i '$d' /etc/linnet/linnet.yaml; systemctl reload linnet; systemctl show -p NRestarts linnet", "NRestarts=0")
	s.run("systemctl kill -s KILL --kill-whom main linnet")
	s.find(secure)

	s.leave(secure)
	s.run("linnet backup --output linnet.tar; " + removeService + "; dpkg -i linnet_*.deb")
	s.run(s.manual("docs/guides/deploying.md", "Debian", 1) + s.manual("docs/guides/backup.md", "With the Debian package", 0))
	s.find(secure)

	const write = "nsenter -m -t $(systemctl show -P MainPID linnet) touch /mnt/archive/file"
	s.fails("install -d -o linnet /mnt/archive; "+write, "Read-only file system")
	s.run("systemctl edit --stdin linnet <<END\n" + s.manual("docs/guides/deploying.md", "Debian", 2) + "END\nsystemctl restart linnet; " + write)

	// Purging deletes the file that names the moved directory.
	s.leave(secure)
	s.run(s.manual("docs/guides/deploying.md", "Data directory", 0) + "dpkg --purge linnet; dpkg -i linnet_*.deb")
	s.find(secure)
}

// TestVMPackageUpgrade starts with release 0.4.0, whose unit overrides data_dir.
func TestVMPackageUpgrade(t *testing.T) {
	s := newService(t)
	s.run(`dpkg -i /files/old/*.deb; linnet setup --dir /etc/linnet --user alice --password-file <(echo s3cret)
		sed -i 's,^data_dir.*,data_dir: /srv/linnet,' /etc/linnet/linnet.yaml; install -d -o linnet /srv/linnet; systemctl restart linnet
		echo 'LINNET_OPTS="--log-level info"' >>/etc/default/linnet`)
	s.leave(alice)
	s.run("dpkg -i /files/new/*.deb")
	s.find(alice)
	const warning = "using the existing data in /var/lib/linnet"
	s.run("journalctl -u linnet -I -o cat", warning)
	s.run("linnet config check /etc/linnet/linnet.yaml", warning)

	s.leave(alice)
	s.run(s.manual("docs/guides/deploying.md", "Data directory", 0) + "test ! -e /var/lib/linnet/store")
	s.find(alice)

	const add = addCarol + `-u "admin:$(cat /srv/linnet/admin-secret)"`
	s.run(add + "; linnet users convert; systemctl restart linnet; mosquitto_pub -q 1 -t a -m b " + alice)
}

// TestVMPackageCluster applies the procedures to the installed service. The other two nodes are plain processes.
func TestVMPackageCluster(t *testing.T) {
	s := newService(t)
	const (
		issue      = "linnet certs --machine 127.0.0.1,127.0.0.2,127.0.0.3 --dir "
		startPeers = "for n in 2 3; do rm -rf data$n; systemd-run -Gd -u peer$n linnet -c $n.yaml --data data$n; done\n"
		stopPeers  = "systemctl stop peer2 peer3\n"
		status     = "linnet cluster status --wait 5m"
	)
	s.atEnd(stopPeers)
	s.run("dpkg -i /files/new/*.deb; " + issue + `peers
		for n in 1 2 3; do echo "{listeners: [{address: '127.0.0.$n:1883'}], admin: {address: '127.0.0.$n:8081'}, cluster: {address: '127.0.0.$n:7401',
			machines: ['127.0.0.1:7401', '127.0.0.2:7401', '127.0.0.3:7401'],
			cert_file: peers/127.0.0.$n.pem, key_file: peers/127.0.0.$n.key, ca_file: peers/ca.pem}}" >$n.yaml; done
		sed s,peers,/etc/linnet,g 1.yaml >linnet.yaml; install -g linnet -m 0640 linnet.yaml peers/{ca.pem,127.0.0.1.*} /etc/linnet
		systemctl restart linnet; ` + startPeers + status)
	s.leave("")
	s.run(s.manual(recoveryPage, "Back up and restore with systemd", 0))
	s.overwrite("")

	s.run(issue + "next")
	for line := range strings.Lines(s.manual(operationsPage, "Rotate the CA with systemd", 0)) {
		s.run("NODE=127.0.0.1; " + line + "for NODE in 127.0.0.{2,3}; do " + strings.ReplaceAll(line, "/etc/linnet", "peers") + "done; sleep 15; " + status)
	}
	s.run("cmp next/ca.pem /etc/linnet/ca.pem; systemctl restart linnet; " + status + "; systemctl reload linnet")
	s.fails("echo invalid >>/etc/linnet/linnet.yaml; systemctl reload linnet")
	s.run("sed -i '$d' /etc/linnet/linnet.yaml")

	s.run(stopPeers + s.manual(recoveryPage, "Back up and restore with systemd", 1) + s.manual(recoveryPage, "Back up and restore with systemd", 2) + startPeers)
	s.find("-h 127.0.0.2")

	s.leave("")
	s.run(status + "; " + stopPeers)
	s.fails("timeout 10 mosquitto_pub -q 1 -r -t lost -m quorum")
	s.run(s.manual(recoveryPage, "Recover from a lost quorum with systemd", 0) + startPeers + status)
	s.run("systemctl stop linnet") // the new nodes must have its data
	s.find("-h 127.0.0.3")
}
