package main

import (
	"bytes"
	"cmp"
	"context"
	_ "embed" // for brokers.json
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testport"
)

// broker describes how to start one broker. Command and Config are templates that refer to templateData.
type broker struct {
	Name string `json:"name"`
	// Build is a package of this module to build the binary from; else Binary
	// is looked up in PATH.
	Build   string   `json:"build,omitempty"`
	Binary  string   `json:"binary,omitempty"`
	Command []string `json:"command"`
	Config  []string `json:"config,omitempty"`
	// Version holds the arguments that make it print its version.
	Version []string `json:"version,omitempty"`
	// Variant restricts the broker to the cases that name it.
	Variant bool `json:"variant,omitempty"`
	// WarmupSeconds is the least time for which it runs a durable case before the measurement, for a JIT compiler.
	WarmupSeconds int `json:"warmup_seconds,omitempty"`
	// Transports are those it is set up for: tcp, tls, ws; none means all.
	Transports []string `json:"transports,omitempty"`
	// Cannot maps the patterns that the broker does not support to the reason.
	Cannot map[string]string `json:"cannot,omitempty"`
}

// isOurs reports whether the broker is built from this module.
func (b *broker) isOurs() bool { return b.Build != "" }

// program is the name of the binary, which variants share.
func (b *broker) program() string {
	if b.isOurs() {
		return filepath.Base(b.Build)
	}
	return b.Binary
}

// cannot returns why a broker cannot run a case, or "" if it can.
func (b *broker) cannot(c *testCase) string {
	if len(b.Transports) > 0 && !slices.Contains(b.Transports, c.transport()) {
		return "not set up for " + c.transport()
	}
	return b.Cannot[c.Config.Pattern]
}

// templateData holds the values that a broker's command and configuration may refer to.
type templateData struct {
	shared
	Bin, BinDir         string
	Dir, Config         string
	Transport           string
	TCP, TLS, WS, Other int // ports
}

// port returns the port of the listener under test.
func (p *templateData) port() int {
	switch p.Transport {
	case "tls":
		return p.TLS
	case "ws":
		return p.WS
	}
	return p.TCP
}

//go:embed brokers.json
var builtIn []byte

// readBrokers returns the built-in brokers and those of a file, which replace
// built-in ones of the same name.
func readBrokers(file string) ([]broker, error) {
	all, err := parseBrokers("brokers.json", builtIn)
	if err != nil || file == "" {
		return all, err
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	more, err := parseBrokers(file, b)
	for _, m := range more {
		all = append(slices.DeleteFunc(all, func(a broker) bool { return a.Name == m.Name }), m)
	}
	return all, err
}

func parseBrokers(file string, b []byte) ([]broker, error) {
	var all []broker
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&all); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for _, b := range all {
		if b.Name == "" || len(b.Command) == 0 {
			return nil, fmt.Errorf("%s: a broker needs a name and a command: %+v", file, b)
		}
	}
	return all, nil
}

// find returns the path of the broker's binary: the given one, a built one in
// dir, or what PATH has. Debian keeps servers in /usr/sbin, which not every
// PATH lists.
func (b *broker) find(ctx context.Context, given, dir string) (string, error) {
	if given != "" {
		return filepath.Abs(given)
	}
	if b.Build != "" {
		bin := filepath.Join(dir, filepath.Base(b.Build))
		if _, err := os.Stat(bin); err == nil {
			return bin, nil // already built for another entry
		}
		out, err := exec.CommandContext(ctx, "go", "build", "-o", bin, b.Build).CombinedOutput() //nolint:gosec // what the user configured
		if err != nil {
			return "", fmt.Errorf("build %s: %w\n%s", b.Build, err, out)
		}
		return bin, nil
	}
	path, err := exec.LookPath(b.Binary)
	if err != nil {
		return exec.LookPath(filepath.Join("/usr/sbin", b.Binary))
	}
	return path, nil
}

// version returns the version that the broker prints.
func (b *contender) version(ctx context.Context) string {
	if b.isOurs() {
		return cmp.Or(commit(), "unknown") // a broker without a version is left out of the page
	}
	if len(b.Version) == 0 {
		return "unknown"
	}
	out, _ := exec.CommandContext(ctx, b.bin, b.Version...).CombinedOutput() //nolint:gosec // what the user configured; some end with an error
	return cmp.Or(string(versionNumber.Find(out)), "unknown")
}

var versionNumber = regexp.MustCompile(`\d+(\.\d+)+(-\w+)?`)

// instance is a running broker.
type instance struct {
	url     string
	address string
	args    []string
	process *brokerproc.Process
	dir     string
	release []func() // its ports
}

// startTimeout is how long a broker may take until it accepts connections.
const startTimeout = time.Minute

// start starts the broker on free ports of the loopback and waits until it
// accepts connections.
func (b *contender) start(ctx context.Context, transport string) (*instance, error) {
	dir, err := os.MkdirTemp("", "compare-"+b.Name+"-")
	if err != nil {
		return nil, err
	}
	i := &instance{dir: dir}
	if err := b.launch(ctx, i, transport); err != nil {
		i.stop()
		return nil, fmt.Errorf("start %s: %w", b.Name, err)
	}
	return i, nil
}

func (b *contender) launch(ctx context.Context, i *instance, transport string) error {
	ports, err := i.reservePorts(4)
	if err != nil {
		return err
	}
	p := templateData{
		shared: b.shared, Bin: b.bin, BinDir: filepath.Dir(b.bin), Dir: i.dir, Config: filepath.Join(i.dir, "broker.conf"), Transport: transport,
		TCP: ports[0], TLS: ports[1], WS: ports[2], Other: ports[3],
	}
	config, err := p.expand(strings.Join(b.Config, "\n") + "\n")
	if err != nil {
		return err
	}
	if err := os.WriteFile(p.Config, []byte(config), 0o600); err != nil {
		return err
	}
	args := make([]string, len(b.Command))
	for k, arg := range b.Command {
		if args[k], err = p.expand(arg); err != nil {
			return err
		}
	}
	i.args, i.address = args, net.JoinHostPort("127.0.0.1", strconv.Itoa(p.port()))
	i.url = transport + "://" + i.address
	return i.run(ctx)
}

// run starts the process, and waits until it accepts connections.
func (i *instance) run(ctx context.Context) (err error) {
	if i.process, err = brokerproc.Start(ctx, brokerproc.Options{Command: i.args, Dir: i.dir, LogFile: filepath.Join(i.dir, "broker.log")}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return i.process.AwaitListening(ctx, "tcp", i.address)
}

// restart stops the process, and starts another with the same files and ports.
func (i *instance) restart(ctx context.Context) (pid int, err error) {
	i.end(saveTimeout)
	if err := i.run(ctx); err != nil {
		return 0, err
	}
	return i.process.Process.Pid, nil
}

// How long a broker may take to exit before it is killed: after a run, and before a restart that needs its
// sessions.
const stopTimeout, saveTimeout = 5 * time.Second, time.Minute

// end stops the process, if there is one.
func (i *instance) end(timeout time.Duration) {
	if i.process != nil {
		_ = i.process.Stop(os.Interrupt, timeout) // some brokers exit with an error after a signal
	}
}

// stop stops the broker and removes its files.
func (i *instance) stop() {
	i.end(stopTimeout)
	for _, release := range i.release {
		release()
	}
	_ = os.RemoveAll(i.dir) // it is in the temporary directory
}

func (p templateData) expand(text string) (string, error) {
	t, err := template.New("broker").Option("missingkey=error").Parse(text) //nolint:gosec // what the user configured
	if err != nil {
		return "", err
	}
	var b strings.Builder
	err = t.Execute(&b, p)
	return b.String(), err
}

// reservePorts reserves n ports until the broker stops.
func (i *instance) reservePorts(n int) ([]int, error) {
	var ports []int
	for range n {
		port, release, err := testport.Reserve()
		if err != nil {
			return nil, err
		}
		ports, i.release = append(ports, port), append(i.release, release)
	}
	return ports, nil
}
