package serve

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/testport"
)

// trial is a configuration of Mosquitto's, made of a seed, and clients that try what it
// allows.
type trial struct {
	dir      string
	port     string // of a configuration that names none; else ""
	conf     []string
	included []string // conf.d/more.conf
	rules    []string // the acl_file
	visitors []visitor
	silent   bool // Linnet has started, and told nothing of what it does not follow
}

// visitor is a client.
type visitor struct {
	url         string
	certificate string // the name of its file, "" for none
	id          string
	login       []string // username and password, as far as it gives them
	filters     []string
	will        string // its topic
}

func (v *visitor) String() string {
	return fmt.Sprintf("client %q at %s with login %q and certificate %q", v.id, v.url, v.login, v.certificate)
}

// chance is a choice of lines that a file has in so many of a hundred.
type chance struct {
	percent int
	lines   []string // one of them; several settings in one are separated by \n
}

// Settings that are for all listeners, or for one with per_listener_settings. DIR is the
// directory of the trial.
var accessSettings = []chance{
	{70, []string{"allow_anonymous true", "allow_anonymous true", "allow_anonymous false"}},
	{50, []string{"password_file DIR/users", "password_file DIR/users", "password_file DIR/others"}},
	{50, []string{"acl_file DIR/rules", "acl_file DIR/rules", "acl_file DIR/general"}},
	{5, []string{"psk_file DIR/psk"}},
	{5, []string{"plugin mosquitto_dynamic_security.so\nplugin_opt_config_file DIR/dynsec.json"}},
	{20, []string{"allow_zero_length_clientid false", "allow_zero_length_clientid true"}},
}

// Settings that are always for all listeners.
var generalSettings = []chance{{5, []string{"clientid_prefixes x"}}}

// Settings that are always for one.
var listenerSettings = []chance{
	{20, []string{"protocol websockets"}},
	{15, []string{
		"mount_point site/", "psk_hint home", "use_username_as_clientid true", "use_identity_as_username true", "require_certificate true",
		"bind_interface lo", "socket_domain ipv4", "cafile DIR/ca.pem",
	}},
}

// Settings of one with certificates.
var secureSettings = []chance{
	{100, []string{"certfile DIR/cert.pem\nkeyfile DIR/key.pem"}},
	{80, []string{"cafile DIR/ca.pem"}},
	{50, []string{"require_certificate true"}},
	{50, []string{"use_identity_as_username true", "use_identity_as_username true", "use_identity_as_username true", "use_subject_as_username true"}},
}

// Lines of an acl_file.
var ruleLines = []string{
	"user ann", "user bob", "user localhost", "user +",
	"topic a/b", "topic read a/b", "topic write a/b", "topic deny a/b", "topic readwrite #", "topic read a/#", "topic write +/b",
	"topic deny #", "topic read $SYS/#",
	"pattern up/%c", "pattern write %u/b", "pattern read %u/#", "pattern deny up/%c", "pattern read a/b", "pattern readwrite #",
}

// triedTopics are what visitors publish, and may receive.
var triedTopics = []string{"a", "a/b", "ann/b", "bob/b", "up/x1", "up/x2", "$SYS/broker/version"}

// newTrial makes the one of a seed. Each has an address of its own, since Mosquitto takes
// no port that the system chooses.
func newTrial(t *testing.T, seed uint64) *trial {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 0))
	tr := &trial{dir: t.TempDir(), conf: []string{"user root"}}
	some := func(chances []chance) (lines []string) {
		for _, c := range chances {
			if r.IntN(100) < c.percent {
				lines = append(lines, strings.Split(strings.ReplaceAll(c.lines[r.IntN(len(c.lines))], "DIR", tr.dir), "\n")...)
			}
		}
		return lines
	}
	host := fmt.Sprintf("127.%d.%d.%d", 64+os.Getpid()%128, seed/250%250, 1+seed%250)
	each := r.IntN(3) == 0
	if each {
		tr.conf = append(tr.conf, "per_listener_settings true")
	}
	tr.conf = append(tr.conf, some(generalSettings)...)
	if !each {
		tr.conf = append(tr.conf, some(accessSettings)...)
	}
	var urls []string // of all listeners
	listeners := r.IntN(3) + 1
	if !each && r.IntN(10) == 0 { // Mosquitto serves this machine, at a port of the command line
		listeners, tr.port = 0, testport.For(t)
		urls = []string{"mqtt://127.0.0.1:" + tr.port}
	}
	for n := range listeners {
		port := testport.For(t)
		if n == 0 && r.IntN(5) == 0 {
			tr.conf = append(tr.conf, "port "+port, "bind_address "+host)
		} else {
			tr.conf = append(tr.conf, "listener "+port+" "+host)
		}
		settings := some(listenerSettings)
		scheme := "mqtt"
		if slices.Contains(settings, "protocol websockets") {
			scheme = "ws"
		}
		if r.IntN(3) == 0 {
			settings = append(settings, some(secureSettings)...)
			scheme += "s"
		}
		urls = append(urls, scheme+"://"+net.JoinHostPort(host, port))
		tr.conf = append(tr.conf, settings...)
		if each {
			tr.conf = append(tr.conf, some(accessSettings)...)
		}
	}
	if last := slices.IndexFunc(tr.conf, func(line string) bool { return strings.HasPrefix(line, "listener ") }); last > 0 && r.IntN(5) == 0 {
		tr.included = slices.Clone(tr.conf[last:])
		tr.conf = append(tr.conf[:last], "include_dir "+filepath.Join(tr.dir, "conf.d"))
	}
	for range r.IntN(10) {
		tr.rules = append(tr.rules, ruleLines[r.IntN(len(ruleLines))])
	}
	for n := range 16 {
		tr.visitors = append(tr.visitors, newVisitor(r, n, urls))
	}
	return tr
}

func newVisitor(r *rand.Rand, n int, urls []string) visitor {
	one := func(of ...string) string { return of[r.IntN(len(of))] }
	id := one("x", "x", "x", "y", "+") + strconv.Itoa(n)
	return visitor{
		url:         one(urls...),
		certificate: one("", "client", "client", "expired"),
		id:          one(id, id, id, id, ""),
		login: [][]string{
			nil, nil, {"ann", "secret"}, {"ann", "secret"}, {"ann", "wrong"}, {"ann"}, {"ann", ""}, {"bob", "secret"}, {"eve", "secret"}, {"", ""}, {"+", "x"}, {"localhost", "x"},
		}[r.IntN(12)],
		filters: [][]string{{"#"}, {"+/+", "$SYS/#"}, triedTopics, {"$share/" + strconv.Itoa(n) + "/#"}}[r.IntN(4)],
		will:    triedTopics[r.IntN(len(triedTopics))],
	}
}

// write makes the files and returns the name of the configuration.
func (tr *trial) write(t *testing.T) string {
	t.Helper()
	name := filepath.Join(tr.dir, "mosquitto.conf")
	more := filepath.Join(tr.dir, "conf.d")
	err := errors.Join(writeCertificates(tr.dir), os.MkdirAll(more, 0o700))
	for file, text := range map[string]string{
		name:                                 strings.Join(tr.conf, "\n"),
		filepath.Join(more, "more.conf"):     strings.Join(tr.included, "\n"),
		filepath.Join(tr.dir, "rules"):       strings.Join(tr.rules, "\n"),
		filepath.Join(tr.dir, "general"):     "topic a/b\nuser ann\ntopic read #\npattern write %u/b",
		filepath.Join(tr.dir, "users"):       "ann" + secret,
		filepath.Join(tr.dir, "others"):      "bob" + secret,
		filepath.Join(tr.dir, "psk"):         "ann:1234",
		filepath.Join(tr.dir, "dynsec.json"): `{"defaultACLAccess": {"publishClientSend": true, "publishClientReceive": true, "subscribe": true, "unsubscribe": true}}`,
	} {
		err = errors.Join(err, os.WriteFile(file, []byte(text+"\n"), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return name
}

// secret is that password, in a password_file.
const secret = ":$7$101$azXb+4dqLY5O0BXe$HJktz5WRvcjAfH0rAOa075wnrwDmyh15fITJ+4XVKwHJN24G5BI8qHBHD1ayv9MVPCZ9mTBxVkdRRmAChsJbvQ=="
