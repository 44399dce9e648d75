//go:build acceptance

//acceptance:part vm

package deploytest

import (
	"regexp"
	"strings"
	"testing"
)

const (
	oldImage      = "linnet:old"
	runBroker     = "docker run -d --no-healthcheck --name linnet -p 1883:1883 " // checks are expensive under emulation
	replaceBroker = "docker stop linnet; docker rm -v linnet; " + runBroker
	healthy       = `[ "$(docker inspect -f '{{.State.Health.Status}}' linnet)" = healthy ]`
)

func newDocker(t *testing.T) *shell {
	s := newVM(t)
	s.run(`systemctl start docker; [ "$(ls /files/*/*.tar)" != "$(cat /loaded)" ] || exit 0
		docker load -qi /files/new/*.tar
		mkdir bin; cp /usr/bin/busybox bin; bin/busybox --install bin; tar -c bin | docker import - busybox; ls /files/*/*.tar >/loaded`)
	s.atEnd(`for c in $(docker ps -aq); do docker logs --tail 12 $c; done; docker ps -aq | xargs -r docker rm -f; docker volume prune -af; docker network prune -f`)
	return s
}

// TestVMFirstRun follows the README to a dashboard login and a connected device.
func TestVMFirstRun(t *testing.T) {
	s := newDocker(t)
	s.run("docker rmi " + image) // only the tag latest, which the README's commands must provide
	const built = "mkdir -p bin && ln -s /files/new bin/dist"
	s.run(strings.NewReplacer("scripts/dist.sh linux/amd64", built, " -it ", " -dit ").Replace(s.manual("README.md", "Linnet", 2)))
	banner := s.await("docker logs linnet | grep 'one-time password'")
	password := regexp.MustCompile(`one-time password (\w+)`).FindStringSubmatch(banner)[1]
	s.fails("mosquitto_pub -t a -m b", "Connection Refused")
	s.fails(addCarol, "401")
	s.run("docker port linnet 8081 | diff - <(echo 127.0.0.1:8081)")
	const browser = "curl -sS --fail-with-body -b cookies -c cookies -H 'Origin: http://127.0.0.1:8081' http://127.0.0.1:8081"
	s.run(browser + `/login --json '{"username": "admin", "password": "` + password + `"}'`)
	s.run(browser + `/api/v1/user-database/first-user --json '{"username": "carol", "password": "long-enough"}'`)
	s.leave(carol)
	s.await(healthy)
	s.run(`for command in 'backup one' 'backups download one' diagnose 'config check' 'config set limits.maximum_clients=9'; do docker exec linnet linnet $command; done`)
	s.run("stat -c %A /var/lib/docker/volumes/linnet/_data", "drwx------")
	s.run(replaceBroker + "-v linnet:/data " + image)
	s.find(carol)
	s.fails("mosquitto_pub -t a -m b", "Connection Refused")
}

func TestVMImageSetup(t *testing.T) {
	s := newDocker(t)
	s.fails("mkdir root; docker run --rm -v ./root:/data "+image, "chown -R 65532:65532")
	out := s.run("echo s3cret >password; docker run --rm --user 1000 -v first:/data -v ./password:/password "+image+" setup --user alice --password-file /password", "only for localhost")
	if strings.Contains(out, "cannot start") {
		t.Fatal(out)
	}
	s.run(strings.NewReplacer("VOLUME", "first", "IMAGE", "--no-healthcheck --user 1000 "+image).Replace(regexp.MustCompile(`docker run .*`).FindString(out)))
	s.leave(alice + " -h localhost -p 8883 --cafile /var/lib/docker/volumes/first/_data/certs/ca.pem")
	if open := s.run("find /var/lib/docker/volumes/first/_data -mindepth 1 -maxdepth 1 -perm /077"); open != "" {
		t.Errorf("other users have access to %s", open)
	}
}

// TestVMImageUpgrade starts with containers of release 0.4.0 whose store is not where their settings specify.
func TestVMImageUpgrade(t *testing.T) {
	s := newDocker(t)
	s.run("i=" + image + "; docker tag $i new; docker load -qi /files/old/*.tar; docker tag $i " + oldImage + "; docker tag new $i")
	const settings = " -e LINNET_DATA_DIR=/new -e LINNET_ACCESS_ANONYMOUS=everybody "
	s.run(runBroker + "-v first:/data" + settings + oldImage)
	s.leave("")
	s.run(replaceBroker + "-v first:/data" + settings + image)
	s.find("")
	s.run("docker logs linnet; docker exec linnet linnet stats", "using the existing data in /data")
	s.leave("")
	s.run("echo 'data_dir: /new' >c.yaml; " + replaceBroker + "-v first:/new -v ./c.yaml:/c.yaml " + image + " -c c.yaml --allow-anonymous")
	s.find("")
	s.run("docker exec linnet linnet stats")

	s.run(replaceBroker + "--user 0 -v second:/linnet-data " + oldImage + " --allow-anonymous")
	s.leave("")
	s.run(replaceBroker + "--user 0 -v second:/linnet-data " + image + " --allow-anonymous")
	s.find("")
	s.run(replaceBroker + "--user 0" + settings + image)
	s.await("docker logs linnet 2>&1 | grep 'not on a volume'")
}

// TestVMMosquittoVolumes has Debian's Mosquitto write the files, with the paths and the user of eclipse-mosquitto.
func TestVMMosquittoVolumes(t *testing.T) {
	s := newDocker(t)
	s.run(`mkdir -p mosquitto/{config,data,log}; ln -sfT /test/mosquitto /mosquitto; cd mosquitto/config; mosquitto_passwd -c -b passwords alice s3cret
		printf '%s\n' 'listener 1883' 'password_file /mosquitto/config/passwords' 'persistence true' 'persistence_location /mosquitto/data/' \
			'log_dest file /mosquitto/log/mosquitto.log' >mosquitto.conf
		chown -R 1883:1883 ..; systemd-run -G -u original setpriv --reuid 1883 --regid 1883 --clear-groups mosquitto -c /mosquitto/config/mosquitto.conf`)
	s.atEnd("systemctl stop original")
	s.leave(alice)
	s.run("systemctl stop original")
	const renamed = "docker run --rm -v ./mosquitto:/mosquitto " + image
	s.fails(renamed, "--user 1883:1883")
	s.fails(renamed+" mosquitto -c /mosquitto/config/mosquitto.conf", "remove the container's command")
	start := strings.Replace(s.manual("docs/migrate/coming-from-mosquitto.md", "Replace the container image", 0), " -d ", " -d --no-healthcheck ", 1)
	s.run(start)
	s.find(alice)
	s.fails("mosquitto_pub -t a -m b", "Connection Refused")
	s.run("mosquitto_pub -q 1 -r -t later -m stored " + alice + "; docker exec linnet linnet stats; docker rm -fv linnet; " + start)
	s.await("mosquitto_sub -t later -C 1 -W 20 " + alice)
}

func TestVMCompose(t *testing.T) {
	s := newDocker(t)
	check := strings.Replace(s.manual("docs/guides/deploying.md", "Docker and Compose", 2), "docker exec", "docker compose exec", 1)
	composeAndRestore(s, s.manual("docs/guides/deploying.md", "Docker and Compose", 1)+check, guideUser)
	s.run("docker compose exec linnet linnet users", "alice", "carol")
}

// TestVMComposePasswordFile follows the guide of release 0.5.0.
func TestVMComposePasswordFile(t *testing.T) {
	composeAndRestore(newDocker(t), `docker compose run --rm linnet passwd add /data/users alice
		docker compose up -d --wait
		docker compose exec linnet linnet accounts add maria --scope admin`, carol)
}

// composeAndRestore sets up compose.yaml with the given commands, and checks with a login that a backup can be restored.
func composeAndRestore(s *shell, commands, login string) {
	s.run(`cp /files/compose.yaml .; echo LINNET_VERSION=latest >.env; echo 'services: {linnet: {env_file: .env}}' >compose.override.yaml`)
	for line := range strings.Lines(commands) {
		s.run("<<<long-enough " + line)
	}
	s.run(addCarol + "-u maria:long-enough")
	s.leave(login)
	s.fails("mosquitto_pub -t a -m b", "Connection Refused")
	s.run(s.manual("docs/guides/backup.md", "With Compose", 0))
	s.overwrite(login)
	restore := s.manual("docs/guides/backup.md", "With Compose", 1)
	s.run(restore)
	s.find(login)
	s.run("docker compose down --volumes\n" + restore)
	s.find(login)
	s.run("curl -fsSu maria:long-enough http://127.0.0.1:8081/api/v1/stats")
}

// TestVMComposeCluster runs the five nodes of cluster.yaml. Ports 1886 and 1887 belong to edge nodes.
func TestVMComposeCluster(t *testing.T) {
	s := newDocker(t)
	// The periodic health checks of five containers would saturate the emulated CPU.
	s.run(`sed '/^x-machine:/a\  healthcheck: {disable: true}' /files/cluster.yaml >cluster.yaml; echo export COMPOSE_FILE=cluster.yaml >environment`)
	s.run(strings.Replace(s.manual(operationsPage, "Deploying a cluster", 0), "--wait 1m", "--wait 5m", 1))
	s.leave("-p 1886")
	s.await("for node in linnet-b edge-1; do docker compose exec $node linnet healthcheck; done")
	s.run(s.manual(recoveryPage, "Back up and restore with Compose", 0))
	s.overwrite("-p 1884")

	const ca = "/var/lib/docker/volumes/linnet-cluster_certificates/_data/ca.pem"
	before := s.run("cat " + ca)
	s.run(s.manual(operationsPage, "Rotate the CA with Compose", 0))
	if strings.Contains(s.run("cat "+ca), before) {
		t.Error("the old CA is still trusted")
	}

	s.run(s.manual(recoveryPage, "Back up and restore with Compose", 1))
	s.find("-p 1887")

	s.run("docker compose kill linnet-c") // linnet-a is now part of every quorum
	s.leave("-p 1884")
	s.run("docker compose kill linnet-b")
	s.fails("timeout 10 mosquitto_pub -q 1 -r -t lost -m quorum")
	s.run(s.manual(recoveryPage, "Recover from a lost quorum with Compose", 0))
	s.run("docker compose kill linnet-a") // the new nodes must have its data
	s.find("-p 1886")
}
