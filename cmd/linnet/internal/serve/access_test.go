package serve

import (
	"cmp"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/notices"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/logbuffer"
	"github.com/linnetmq/linnet/test/need"
)

// setPassword writes a user into a password file, with the hash that costs least.
func setPassword(t *testing.T, path, user, password string) {
	t.Helper()
	salt := []byte("saltsalt")
	sum := sha512.Sum512(append([]byte(password), salt...))
	hash := "$6$" + base64.StdEncoding.EncodeToString(salt) + "$" + base64.StdEncoding.EncodeToString(sum[:])
	if _, err := passwd.Set(path, user, hash); err != nil {
		t.Fatal(err)
	}
	now := time.Now() // in the test's bubble
	if err := os.Chtimes(path, now, now); err != nil {
		t.Fatal(err)
	}
}

// login connects as a user; an empty name is none.
func login(t *testing.T, address, clientID, user, password string) *mqtttest.Client {
	t.Helper()
	pk := &packets.Connect{ClientID: clientID, CleanStart: true}
	if user != "" {
		pk.UsernameFlag, pk.Username, pk.PasswordFlag, pk.Password = true, user, true, []byte(password)
	}
	return present(t, address, pk)
}

// present connects with a CONNECT, of MQTT 5.0 if it does not say.
func present(t *testing.T, address string, pk *packets.Connect) *mqtttest.Client {
	t.Helper()
	conn, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	pk.Version = cmp.Or(pk.Version, packets.V5)
	c := mqtttest.NewClient(t, conn, pk.Version)
	c.Send(pk)
	c.Connack = mqtttest.Expect[*packets.Connack](c)
	return c
}

// accessFiles writes the files of a test and returns their directory.
func accessFiles(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	setPassword(t, filepath.Join(dir, "passwd"), "joe", "right")
	for name, text := range map[string]string{
		"acl":    "allow username joe 3 joes/#\nallow clientid * 1 to/%c\n",
		"ledger": "auth:\n- {username: peach, password: secret, allow: true}\nacl:\n- {username: peach, filters: {peach/#: 3}}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestAccessFiles(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	const (
		in    = packets.CodeSuccess
		wrong = packets.ErrBadUsernameOrPassword
	)
	dir := accessFiles(t)
	for _, tt := range []struct {
		files          string // keys below access, names of files
		user, password string
		want           packets.Code
		may, mayNot    string // topics to publish
	}{
		{"", "", "", in, "a", ""},
		{"", "stranger", "x", in, "a", ""}, // without files a name is no credential
		{"password_file: passwd", "joe", "right", in, "a", ""},
		{"password_file: passwd", "joe", "wrong", wrong, "", ""},
		{"password_file: passwd", "stranger", "right", wrong, "", ""},
		{"password_file: passwd", "", "", wrong, "", ""},
		{"password_file: passwd, anonymous: loopback", "", "", in, "a", ""},
		{"password_file: passwd, anonymous: everybody", "joe", "wrong", wrong, "", ""},
		{"acl_file: acl", "", "", in, "to/c", "joes/a"},
		{"acl_file: acl, password_file: passwd", "joe", "right", in, "joes/a", "a"},
		{"ledger_file: ledger", "peach", "secret", in, "peach/a", "a"},
		{"ledger_file: ledger", "peach", "wrong", wrong, "", ""},
		{"ledger_file: ledger", "", "", wrong, "", ""},
		{"ledger_file: ledger, anonymous: everybody", "peach", "wrong", wrong, "", ""},
		{"ledger_file: ledger, password_file: passwd", "peach", "secret", in, "peach/a", "a"},
		{"ledger_file: ledger, password_file: passwd", "joe", "right", in, "", "a"},
		{"ledger_file: ledger, password_file: passwd, acl_file: acl", "joe", "right", in, "joes/a", "peach/a"},
		{"ledger_file: ledger, password_file: passwd, acl_file: acl", "joe", "wrong", wrong, "", ""},
		{"anonymous: nobody", "", "", packets.ErrNotAuthorized, "", ""},
	} {
		t.Run(fmt.Sprintf("%s as %s %s", tt.files, tt.user, tt.password), func(t *testing.T) {
			t.Parallel()
			cfg, err := config.Parse("f", []byte(strings.NewReplacer("_file: ", "_file: "+dir+"/").Replace("access: {"+tt.files+"}")))
			if err != nil {
				t.Fatal(err)
			}
			cfg.Listeners = []config.Listener{config.NewListener("mqtt", config.TCP, "127.0.0.1:0")}
			addresses, log := serveConfig(t, cfg)
			c := login(t, addresses["mqtt"], "c", tt.user, tt.password)
			if c.Connack.Code != tt.want {
				t.Fatalf("CONNACK with %v, want %v: %s", c.Connack.Code, tt.want, log)
			}
			for topic, want := range map[string]packets.Code{tt.may: packets.CodeNoMatchingSubscribers, tt.mayNot: packets.ErrNotAuthorized} {
				if topic == "" {
					continue
				}
				c.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: c.PacketID()})
				if ack := mqtttest.Expect[*packets.Puback](c); ack.Code != want {
					t.Errorf("publish to %s: %v, want %v", topic, ack.Code, want)
				}
			}
		})
	}
}

// Passwords of every file are guessed in vain: who tries too many is refused, also
// with the right one.
func TestGuessesAreLimited(t *testing.T) {
	t.Parallel()
	dir := accessFiles(t)
	for _, tt := range []struct{ files, user string }{
		{"ledger_file: ledger", "peach"},
		{"ledger_file: ledger, password_file: passwd", "peach"},
		{"ledger_file: ledger, password_file: passwd", "nobody"},
		{"password_file: passwd", "nobody"},
	} {
		t.Run(tt.files+" as "+tt.user, func(t *testing.T) {
			t.Parallel()
			cfg, err := config.Parse("f", []byte(strings.NewReplacer("_file: ", "_file: "+dir+"/").Replace("access: {"+tt.files+"}")))
			if err != nil {
				t.Fatal(err)
			}
			cfg.Listeners = nil
			synctest.Test(t, func(t *testing.T) { // in real time the user gets another try after two seconds
				door := listeners.NewMemory("mqtt")
				if err := serving(t, cfg, slog.New(slog.DiscardHandler)).AddListener(door); err != nil {
					t.Fatal(err)
				}
				guess := func(password string) *mqtttest.Client {
					conn, err := door.Dial(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					t.Cleanup(func() { conn.Close() })
					c := mqtttest.NewClient(t, conn, packets.V5)
					c.Send(&packets.Connect{
						Version: packets.V5, CleanStart: true, Username: tt.user, UsernameFlag: true, Password: []byte(password), PasswordFlag: true,
					})
					return c
				}
				var guesses []*mqtttest.Client
				for i := range 60 { // more than the user may have, sent before any is answered
					guesses = append(guesses, guess(fmt.Sprint("guess", i)))
				}
				codes := map[packets.Code]int{}
				for _, c := range guesses {
					codes[mqtttest.ExpectWithin[*packets.Connack](c, patience).Code]++
				}
				if codes[packets.ErrBadUsernameOrPassword] == 0 || codes[packets.ErrQuotaExceeded] == 0 {
					t.Errorf("%v", codes)
				}
				if late := mqtttest.Expect[*packets.Connack](guess("secret")).Code; late != packets.ErrQuotaExceeded {
					t.Errorf("the right password, too late: %v", late)
				}
			})
		})
	}
}

// config check, a start and a reload name every bad file at once.
func TestEveryBadFileIsNamed(t *testing.T) {
	t.Parallel()
	dir := accessFiles(t)
	for _, name := range []string{"own", "users"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	text := strings.ReplaceAll("access: {password_file: D/passwd, acl_file: D/acl, ledger_file: D/ledger}\nlisteners: [{id: mqtt, address: '127.0.0.1:0', acl_file: D/own, password_file: D/users}]\ndata_dir: D/data", "D", dir)
	load := func() (*config.Config, error) { return config.Parse("f", []byte(text)) }
	cfg, err := load()
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	b, err := newBroker(cfg, log, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() }) // it was never served
	for name, text := range map[string]string{"passwd": "joe\n", "users": "ann\n", "acl": "allow\nallow nobody\n", "own": "deny\n", "ledger": "users: 1\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	check := inspect(cfg)
	_, started := newBroker(cfg, log, nil)
	reloaded := b.reloader(&logs{Logger: log}, load).Reload()
	if started == nil || reloaded == nil {
		t.Fatalf("started: %v, reloaded: %v", started, reloaded)
	}
	for what, got := range map[string]string{
		"config check": check.errs.Error(), "start": started.Error(), "reload": reloaded.Error(),
	} {
		for _, want := range []string{"passwd:1", "users:1", "acl:1:", "acl:2:", "own:1:", "ledger"} {
			if !strings.Contains(got, filepath.Join(dir, want)) {
				t.Errorf("%s does not name %s: %s", what, want, got)
			}
		}
	}
	for line := range strings.SplitSeq(check.errs.Error(), "\n  ") {
		if !strings.HasPrefix(line, dir) {
			t.Errorf("config check does not begin with the file: %s", line)
		}
	}
}

// Whoever is not admitted by the files of a reload is disconnected; mistakes in
// a file change nothing.
func TestAccessFilesAreReloaded(t *testing.T) {
	t.Parallel()
	dir := accessFiles(t)
	text := fmt.Sprintf("access: {password_file: %[1]s/passwd, acl_file: %[1]s/acl}\nlisteners: [{id: mqtt, address: '127.0.0.1:0'}]", dir)
	load := func() (*config.Config, error) { return config.Parse("f", []byte(text)) }
	cfg, err := load()
	if err != nil {
		t.Fatal(err)
	}
	log := new(logbuffer.Buffer)
	b := serving(t, cfg, slog.New(slog.NewTextHandler(log, nil)))
	address := b.Listeners()[0].Address()
	setPassword(t, filepath.Join(dir, "passwd"), "ann", "right")
	r := b.reloader(&logs{Logger: slog.New(slog.NewTextHandler(log, nil))}, load)
	if err := r.Reload(); err != nil {
		t.Fatal(err)
	}
	joe, ann := login(t, address, "joe", "joe", "right"), login(t, address, "ann", "ann", "right")
	if joe.Connack.Code != packets.CodeSuccess || ann.Connack.Code != packets.CodeSuccess {
		t.Fatalf("%v, %v", joe.Connack.Code, ann.Connack.Code)
	}

	if err := os.WriteFile(filepath.Join(dir, "acl"), []byte("allow nobody\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := r.Reload(); err == nil || !strings.Contains(err.Error(), filepath.Join(dir, "acl")+":1: ") {
		t.Errorf("a mistake in the ACL file: %v", err)
	}
	joe.Ping() // nothing changed

	setPassword(t, filepath.Join(dir, "passwd"), "joe", "another")
	if err := os.WriteFile(filepath.Join(dir, "acl"), []byte("allow username ann 3 #\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := r.Reload(); err != nil {
		t.Fatal(err)
	}
	joe.ExpectDisconnect(packets.ErrNotAuthorized)
	ann.Publish("joes/a", "x", 1, false)
	if again := login(t, address, "joe", "joe", "another"); again.Connack.Code != packets.CodeSuccess {
		t.Errorf("the new password: %v", again.Connack.Code)
	}
}

// A password file with a mistake does not keep rights in force that an ACL file has
// taken away.
func TestInvalidPasswordFileHoldsUpNoRules(t *testing.T) {
	t.Parallel()
	dir := accessFiles(t)
	cfg, err := config.Parse("f", fmt.Appendf(nil, "access: {password_file: %[1]s/passwd, acl_file: %[1]s/acl}\nlisteners: [{id: mqtt, address: '127.0.0.1:0'}]", dir))
	if err != nil {
		t.Fatal(err)
	}
	b := serving(t, cfg, slog.New(slog.DiscardHandler))
	joe := login(t, b.Listeners()[0].Address(), "joe", "joe", "right")
	for name, text := range map[string]string{"passwd": "joe\n", "acl": "deny username joe 3 #\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r, err := b.access.Prepare(cfg)
	if err == nil {
		defer r.Release()
		err = r.Commit()
	}
	if err != nil {
		t.Fatal(err)
	}
	joe.Send(&packets.Publish{Topic: "joes/a", QoS: 1, PacketID: joe.PacketID()})
	if ack := mqtttest.Expect[*packets.Puback](joe); ack.Code != packets.ErrNotAuthorized {
		t.Errorf("publish: %v, want %v", ack.Code, packets.ErrNotAuthorized)
	}
}

// Clients without credentials whom the rule of a reload does not admit are
// disconnected, whether there are files or not.
func TestAnonymousRuleIsReloaded(t *testing.T) {
	t.Parallel()
	dir := accessFiles(t)
	for _, files := range []string{"", fmt.Sprintf(", password_file: %[1]s/passwd, acl_file: %[1]s/acl", dir)} {
		t.Run("files"+strings.ReplaceAll(files, dir, ""), func(t *testing.T) {
			t.Parallel()
			rule := config.Loopback
			load := func() (*config.Config, error) {
				return config.Parse("f", fmt.Appendf(nil, "access: {anonymous: %s%s}\nlisteners: [{id: mqtt, address: '127.0.0.1:0'}]", rule, files))
			}
			cfg, err := load()
			if err != nil {
				t.Fatal(err)
			}
			log := slog.New(slog.DiscardHandler)
			b := serving(t, cfg, log)
			r := b.reloader(&logs{Logger: log}, load)
			c := login(t, b.Listeners()[0].Address(), "c", "", "")
			if err := r.Reload(); err != nil {
				t.Fatal(err)
			}
			c.Ping() // nothing changed
			rule = config.Nobody
			if err := r.Reload(); err != nil {
				t.Fatal(err)
			}
			c.ExpectDisconnect(packets.ErrNotAuthorized)
		})
	}
}

func TestPresenceEvents(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "acl"), []byte("allow clientid watcher 2 $SYS/#\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Parse("f", fmt.Appendf(nil, "notices: {enabled: true, qos: 1, username: true}\nlisteners: [{id: mqtt, address: '127.0.0.1:0'}]\naccess: {acl_file: %s/acl}", dir))
	if err != nil {
		t.Fatal(err)
	}
	addresses, _ := serveConfig(t, cfg)
	watcher := login(t, addresses["mqtt"], "watcher", "", "")
	watcher.Subscribe("$SYS/broker/connection/clients/joe", 1)
	login(t, addresses["mqtt"], "joe", "j", "x")
	if notice := watcher.Message(); !strings.Contains(string(notice.Payload), `"online":true`) || !strings.Contains(string(notice.Payload), `"username":"j"`) || notice.QoS != 1 {
		t.Errorf("%+v", notice)
	}
}

// Without any rules nobody reads who comes and goes, by whatever filter, live or
// retained.
func TestAttackReadNoticesWithoutRules(t *testing.T) {
	t.Parallel()
	dir := accessFiles(t)
	if err := os.WriteFile(filepath.Join(dir, "users"), []byte("users: {joe: {password: right}}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, access := range []string{"anonymous: loopback", "anonymous: everybody", "password_file: " + dir + "/passwd", "ledger_file: " + dir + "/users"} {
		t.Run(strings.ReplaceAll(access, dir+"/", ""), func(t *testing.T) {
			t.Parallel()
			cfg, err := config.Parse("f", []byte("notices: {enabled: true, retain: true}\nsys: {interval: off}\naccess: {"+access+"}\nlisteners: [{id: mqtt, address: '127.0.0.1:0'}]"))
			if err != nil {
				t.Fatal(err)
			}
			cfg.DataDir = t.TempDir()
			b := serving(t, cfg, slog.New(slog.DiscardHandler))
			address := b.Listeners()[0].Address()
			before := login(t, address, "before", "joe", "right")
			before.Ping() // its notice is retained
			spy := login(t, address, "spy", "joe", "right")
			topic := notices.Topic("before")
			for _, filter := range []string{
				topic, notices.Prefix + "#", notices.Prefix + "+", "$SYS/broker/connection/clients/#", "$share/g/" + notices.Prefix + "#",
			} {
				if code := spy.Subscribe(filter, 1); code != packets.ErrNotAuthorized {
					t.Errorf("subscribe to %s: %v, want %v", filter, code, packets.ErrNotAuthorized)
				}
			}
			for _, filter := range []string{"#", "$SYS/#", "$SYS/broker/+/+/#", "$SYS/+/connection/clients/+", "$share/g/$SYS/#"} {
				if code := spy.Subscribe(filter, 1); code.Failed() {
					t.Errorf("subscribe to %s: %v", filter, code)
				}
			}
			login(t, address, "after", "joe", "right").Ping() // its notice has been sent
			if err := b.Publish("$SYS/marker", []byte("x"), false, 0); err != nil {
				t.Fatal(err)
			}
			for range 2 { // by $SYS/# and as the only member of the shared one
				if got := spy.Message(); got.Topic != "$SYS/marker" {
					t.Errorf("the spy got %s: %s", got.Topic, got.Payload)
				}
			}
		})
	}
}
