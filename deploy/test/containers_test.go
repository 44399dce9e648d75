//go:build acceptance

//acceptance:part install

package deploytest

import (
	"encoding/json"
	"net"
	"net/http"
	"testing"
)

const (
	loadOld = `podman load -qi "$OLD"/*_image_$ARCH.tar`
	loadNew = `podman load -qi "$NEW"/*_image_$ARCH.tar`
	image   = "ghcr.io/linnetmq/linnet"
)

// newContainers is newShell for tests that leave containers behind if they fail.
func newContainers(t *testing.T) *shell {
	s := newShell(t)
	s.atEnd("for c in $(podman ps -aq); do podman logs --tail 8 $c; done; podman rm -aft 0; podman system prune -af --volumes")
	return s
}

func (s *shell) nothingLeft() {
	s.Helper()
	if left := s.run("podman ps -aq; podman volume ls -q"); left != "" {
		s.Errorf("there is still %s", left)
	}
}

// newCompose has Docker Compose talk to podman, in a folder with one file.
func newCompose(t *testing.T, file string) *shell {
	s := newContainers(t)
	t.Setenv("DOCKER_HOST", "unix://"+s.dir+"/api")
	t.Setenv("DOCKER_CONFIG", s.dir)
	s.start(`podman system service --time 0 "$DOCKER_HOST"`)
	s.await("test -S api")
	s.run(`cp "$DEPLOY/docker/` + file + `" .; ` + loadOld)
	return s
}

func TestContainer(t *testing.T) {
	s := newContainers(t)
	const start = "podman run -d --name linnet -p 1883:1883 -v linnet:/data -e LINNET_ACCESS_PASSWORD_FILE=/data/users " + image
	s.run(loadOld + "; echo s3cret | podman run --rm -i -v linnet:/data " + image + " passwd add /data/users alice; " + start)
	s.leave(alice)
	s.run("podman healthcheck run linnet; podman exec linnet linnet stats")
	s.run(loadNew + "; podman stop linnet; podman rm linnet; " + start)
	s.find(alice)
	s.run("podman rm -f linnet; podman volume rm linnet")
	s.nothingLeft()
}

// TestMemoryOfAContainer has retained messages of more than half the limit replaced again and again.
// A heap that may double does not fit.
func TestMemoryOfAContainer(t *testing.T) {
	s := newContainers(t)
	s.run(loadNew + "; head -c 1000000 /dev/urandom >payload")
	fill := func(flags string) error {
		s.run("podman run -d --replace --name linnet -m 256m --memory-swap 256m -p 1883:1883 " + flags + " " + image + " --allow-anonymous --data /data")
		s.await("podman healthcheck run linnet")
		_, err := s.try("for i in $(seq 450); do mosquitto_pub -q 1 -r -t t/$((i % 150)) -f payload; done")
		return err
	}
	const memory = "-e LINNET_STORE_ENGINE=none"
	if fill(memory+" -e GOMEMLIMIT=off") == nil {
		t.Error("the load is too small to show anything")
	}
	if err := fill(memory); err != nil {
		t.Error(err)
	}
}

func TestComposeRuns(t *testing.T) {
	s := newCompose(t, "compose.yaml")
	s.run("echo s3cret | docker-compose run --rm -T linnet passwd add /data/users alice; docker-compose up -d")
	s.leave(alice)
	s.fails("mosquitto_pub -t a -m b", "Connection Refused")
	before := s.run("podman ps -q")
	if s.run(loadNew + "; docker-compose up -d"); s.run("podman ps -q") == before {
		t.Error("the old container still runs")
	}
	s.find(alice)
	s.run("docker-compose down --volumes")
	s.nothingLeft()
}

func TestComposeClusterRuns(t *testing.T) {
	s := newCompose(t, "cluster.yaml")
	const compose = "docker-compose -f cluster.yaml "
	s.run(compose + "run --rm -T certificates; " + compose + "up -d")
	s.leave("-p 1883")
	s.run(loadNew + "; " + compose + "up -d")
	s.run(`[ "$(podman ps --format '{{index .Labels "org.opencontainers.image.version"}}' | sort -u)" = ` + s.version("$NEW") + " ]")
	s.run(compose + "exec -T linnet-b linnet cluster status --wait 2m; " + compose + "kill linnet-a")
	s.find("-p 1886")
	s.leave("-p 1887")
	s.find("-p 1885")
	s.await(compose + "exec -T edge-1 linnet healthcheck")
	s.run(compose + "down --volumes")
	s.nothingLeft()
}

// TestHomeAssistant starts the app's image as the Supervisor does, beside a stand-in for that.
func TestHomeAssistant(t *testing.T) {
	s := newContainers(t)
	discovered := make(chan string, 2) // one for each start
	listener, err := net.Listen("tcp", ":80")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			Username, Password string
			Config             struct{ Host, Username, Password string }
		}
		json.NewDecoder(r.Body).Decode(&body)
		switch c := body.Config; {
		case r.Header.Get("X-Supervisor-Token") != "token", r.URL.Path == "/auth" && body.Username+body.Password != "alices3cret":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/discovery" && c.Host == "local-linnet":
			discovered <- "-u " + c.Username + " -P " + c.Password
		}
	}))
	s.put("data/options.json", `{"logins": [], "certfile": "server.pem", "keyfile": "server.key", "dashboard_password": "long enough"}`)
	s.run(`chmod 600 data/options.json; mkdir config; tar -xzf "$NEW"/*_linux_$ARCH.tar.gz linnet; ./linnet certs --dir ssl
		podman network create --subnet 10.89.6.0/24 hassio`)
	start := func(release string) {
		s.run(`podman load -qi "` + release + `"/*_homeassistant_$ARCH.tar
			podman run -d --replace --name app --network hassio --hostname local-linnet --add-host supervisor:10.89.6.1 -e SUPERVISOR_TOKEN=token \
				-v ./data:/data -v ./config:/config -v ./ssl:/ssl:ro -p 1883:1883 -p 8883:8883 -p 8081:8081 ` + image + "-homeassistant")
		s.await("podman healthcheck run app; podman logs app 2>&1 | grep 'broker registered with home assistant'")
	}
	start("$OLD")
	s.leave(alice)
	s.run("podman stop app")
	start("$NEW")
	s.find(alice + " -h localhost -p 8883 --cafile ssl/ca.pem")
	if len(discovered) != 2 {
		t.Fatalf("%d discoveries", len(discovered))
	}
	s.run("mosquitto_sub -t retained -C 1 -W 30 "+<-discovered, "kept")
	s.run("curl -fu 'admin:long enough' http://127.0.0.1:8081/api/v1/stats")
	s.fails("curl -f http://127.0.0.1:8081/api/v1/stats", "401")
}
