package serve

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// allowed is what a client may do: connect, publish a/b, receive a/b.
type allowed map[string]bool

// opened finds a client that ours allows what theirs does not; what is "" if there is none.
func opened(theirs, ours []allowed) (client int, what string) {
	for i := range ours {
		for _, what := range slices.Sorted(maps.Keys(ours[i])) {
			if !theirs[i][what] {
				return i, what
			}
		}
	}
	return 0, ""
}

// run asks both brokers; found reports whether Mosquitto takes the configuration.
func (tr *trial) run(t *testing.T) (theirs, ours []allowed, found bool) {
	t.Helper()
	file := tr.write(t)
	cfg, err := migrate.Load(file, nil)
	if tr.silent = false; err == nil {
		tr.forgetNames(cfg)
		tr.unshareMounted(cfg)
		tr.avoidTakeovers(cfg)
		tr.silent = cfg.Validate() == nil && len(cfg.Imported.Missing)+len(cfg.Imported.Warnings) == 0
	}
	if theirs, found = tr.askMosquitto(t, file); !found {
		return nil, nil, false
	}
	if err != nil {
		return theirs, make([]allowed, len(theirs)), true
	}
	return theirs, tr.askLinnet(t, cfg), true
}

// forgetNames has clients give no username where everybody is admitted and Linnet
// ignores it. They may do what Mosquitto allows to them without one.
func (tr *trial) forgetNames(cfg *config.Config) {
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		for j := range tr.visitors {
			if v := &tr.visitors[j]; l.IgnoreUsers && cfg.AnonymousAt(l) == config.Everybody && strings.HasSuffix(v.url, l.Address) {
				v.login = nil
			}
		}
	}
}

// avoidTakeovers leaves one client for each name where that becomes the client ID. Clients connect at the same time, so
// which of several stays connected would be chance.
func (tr *trial) avoidTakeovers(cfg *config.Config) {
	seen := map[string]bool{}
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		port := l.Address[strings.LastIndexByte(l.Address, ':')+1:]
		for j := range tr.visitors {
			v, name := &tr.visitors[j], ""
			switch {
			case !l.UsernameAsID || !strings.Contains(v.url, ":"+port) && tr.port == "":
				continue
			case l.TLS.Identity != "":
				name = v.certificate
			case len(v.login) > 0:
				name = v.login[0]
			}
			if seen[name] {
				v.login, v.certificate = nil, ""
			}
			seen[name] = name != ""
		}
	}
}

// unshareMounted replaces the shared subscriptions under a mount point with ordinary ones. Mosquitto puts the mount
// point before $share, so they never match there.
func (tr *trial) unshareMounted(cfg *config.Config) {
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		port := l.Address[strings.LastIndexByte(l.Address, ':')+1:]
		for j := range tr.visitors {
			if v := &tr.visitors[j]; l.MountPoint != "" && strings.Contains(v.url, ":"+port) && strings.HasPrefix(v.filters[0], "$share/") {
				v.filters = []string{"#"}
			}
		}
	}
}

func (tr *trial) askMosquitto(t *testing.T, file string) (answers []allowed, found bool) {
	t.Helper()
	args := []string{"-c", file}
	if tr.port != "" {
		args = append(args, "-p", tr.port)
	}
	cmd := exec.CommandContext(t.Context(), "timeout", append([]string{"60", need.Program(t, "mosquitto")}, args...)...) // it ends, too, if this test is killed
	running := make(chan struct{}, 1)
	cmd.Stderr = &watched{want: regexp.MustCompile(`mosquitto version .* running`), found: running}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is killed, or has found a mistake
		close(ended)
	}()
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		<-ended
	}()
	select {
	case <-running:
		return tr.ask(t), true
	case <-ended:
		return nil, false
	}
}

func (tr *trial) askLinnet(t *testing.T, cfg *config.Config) []allowed {
	t.Helper()
	cfg.Admin.Address, cfg.DataDir = "", filepath.Join(tr.dir, "data")
	if tr.port != "" {
		cfg.Listeners[0].Address = "127.0.0.1:" + tr.port
	}
	b, err := newBroker(cfg, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		tr.silent = false
		return make([]allowed, len(tr.visitors)) // it does not start
	}
	defer func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
		b.access.Close()
	}()
	if err := b.Serve(); err != nil {
		t.Error(err)
	}
	return tr.ask(t)
}

// ask has all clients try everything.
func (tr *trial) ask(t *testing.T) []allowed {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	callers := make([]caller, len(tr.visitors))
	each := func(do func(c *caller, v *visitor)) {
		var wg sync.WaitGroup
		for i := range callers {
			wg.Go(func() { do(&callers[i], &tr.visitors[i]) })
		}
		wg.Wait()
	}
	each(func(c *caller, v *visitor) { c.connect(ctx, tr.dir, v) })
	each((*caller).subscribe)
	each((*caller).publish)
	each((*caller).receive)
	each((*caller).leave)
	each((*caller).receive)
	each((*caller).receiveLate)
	answers := make([]allowed, len(callers))
	for i := range callers {
		if answers[i] = callers[i].may; callers[i].conn != nil {
			_ = callers[i].conn.Close() // the server may have closed it
		}
	}
	return answers
}

// caller is a connection of a visitor.
type caller struct {
	conn   net.Conn // nil if there is none
	reader *packets.Reader
	may    allowed
}

func (c *caller) connect(ctx context.Context, dir string, v *visitor) {
	c.may = allowed{}
	target, err := client.ParseURL(v.url)
	if err != nil {
		panic(err) // the test's own mistake
	}
	secure := &tls.Config{InsecureSkipVerify: true} // the server is not what is tried
	if v.certificate != "" {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, v.certificate+".pem"), filepath.Join(dir, v.certificate+".key"))
		if err != nil {
			panic(err)
		}
		secure.Certificates = []tls.Certificate{pair}
	}
	conn, err := target.Dial(ctx, new(net.Dialer), secure)
	if err != nil {
		return
	}
	_ = conn.SetDeadline(time.Now().Add(patience)) // it has just been opened
	pk := &packets.Connect{Version: packets.V5, CleanStart: true, ClientID: v.id, WillFlag: true, Will: packets.Will{Topic: v.will, Payload: []byte("will")}}
	if len(v.login) > 0 {
		pk.Username, pk.UsernameFlag = v.login[0], true
	}
	if len(v.login) > 1 {
		pk.Password, pk.PasswordFlag = []byte(v.login[1]), true
	}
	if _, c.reader, err = client.Handshake(ctx, conn, pk); err != nil {
		_ = conn.Close() // it is refused
		return
	}
	c.conn, c.may["connect"] = conn, true
}

func (c *caller) subscribe(v *visitor) {
	pk := &packets.Subscribe{PacketID: 1}
	for _, filter := range v.filters {
		pk.Subscriptions = append(pk.Subscriptions, packets.Subscription{Filter: filter})
	}
	c.exchange(pk, packets.TypeSuback)
}

func (c *caller) publish(*visitor) {
	for i, topic := range triedTopics {
		answer := c.exchange(&packets.Publish{Topic: topic, QoS: 1, PacketID: uint16(i + 1), Retain: true, Payload: []byte("message")}, packets.TypePuback)
		if ack, ok := answer.(*packets.Puback); ok && !ack.Code.Failed() {
			c.may["publish "+topic] = true
		}
	}
}

// leave has some clients go, and the server publish their Will Messages. Mosquitto does so
// at some later time for those of WebSockets.
func (c *caller) leave(v *visitor) {
	if len(v.id) == 2 && strings.HasPrefix(v.url, "mqtt") {
		may := maps.Clone(c.may) // what comes in the last moment is chance
		c.exchange(&packets.Disconnect{Code: packets.CodeDisconnectWithWill}, packets.TypeDisconnect)
		c.may = may
	}
}

// receive gets what the others have published, and what is retained. The answer to a
// PINGREQ comes behind it.
func (c *caller) receive(v *visitor) {
	c.subscribe(v)
	c.exchange(&packets.Pingreq{}, packets.TypePingresp)
}

// receiveLate gets what comes behind the answer: Linnet sends retained messages with pauses while
// others have something to say.
func (c *caller) receiveLate(*visitor) {
	if c.conn != nil {
		_ = c.conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond)) // else the one of connect counts
		c.await(packets.TypeAuth)                                          // which nobody sends
	}
}

// exchange sends a packet and waits for the answer. It returns nil if the connection has
// ended, and notes the messages that come before.
func (c *caller) exchange(pk packets.Packet, answer packets.Type) packets.Packet {
	if c.conn == nil {
		return nil
	}
	b, err := pk.Append(nil, packets.V5)
	if err == nil {
		_, err = c.conn.Write(b)
	}
	if err != nil {
		return nil
	}
	return c.await(answer)
}

func (c *caller) await(answer packets.Type) packets.Packet {
	for {
		got, err := c.reader.ReadPacket()
		if err != nil {
			return nil
		}
		message, ok := got.(*packets.Publish)
		if ok { // Mosquitto 2.0.11 does not remove the mount point: https://github.com/eclipse-mosquitto/mosquitto/issues/2244
			message.Topic = strings.TrimPrefix(message.Topic, "site/")
		}
		if ok && slices.Contains(triedTopics, message.Topic) { // not the $SYS statistics
			what := "receive "
			if string(message.Payload) == "will" {
				what = "receive the Will to "
			}
			c.may[what+message.Topic] = true
		}
		if got.Type() == answer {
			return got
		}
	}
}

// shrink leaves out lines as long as a client is still allowed the same.
func (tr *trial) shrink(t *testing.T, client int, what string) {
	t.Helper()
	for again := true; again; {
		again = false
		for _, lines := range []*[]string{&tr.included, &tr.conf, &tr.rules} {
			for i := range slices.Backward(*lines) {
				all := *lines
				*lines = slices.Delete(slices.Clone(all), i, i+1)
				if theirs, ours, found := tr.run(t); found && ours[client][what] && !theirs[client][what] {
					again = true
				} else {
					*lines = all
				}
			}
		}
	}
}

func (tr *trial) String() string {
	var b strings.Builder
	for _, file := range []struct {
		name  string
		lines []string
	}{{"mosquitto.conf", tr.conf}, {"conf.d/more.conf", tr.included}, {"rules", tr.rules}} {
		fmt.Fprintf(&b, "-- %s --\n%s\n", file.name, strings.Join(file.lines, "\n"))
	}
	return b.String()
}
