package cmdline

import (
	"cmp"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/suggest"
)

// clients are the commands that connect as clients.
const clients = "linnet pub, linnet sub"

// foreignWords lists commands and flags of other programs, the commands after which users type them here, and
// what to use instead. Flags also apply to subcommands.
var foreignWords = []struct{ commands, words, answer string }{
	{"linnet", "publish mosquitto_pub emit send", "use linnet pub"},
	{"linnet", "subscribe mosquitto_sub listen", "use linnet sub"},
	{"linnet", "start run broker server up foreground console daemon", "use linnet serve"},
	{"linnet", "stop quit kill shutdown down", "press Ctrl-C in the broker's terminal; for a service, use systemctl stop linnet"},
	{"linnet", "restart", "use linnet reload --restart to restart in place; for a service, use systemctl restart linnet"},
	{"linnet", "ping health info", "use linnet status, or linnet healthcheck to check only that the broker is up"},
	{"linnet", "service systemd install", "the Debian package installs a systemd service; with the release archive, run as root in its directory:\n" +
		"  useradd --system --user-group linnet && install -d -g linnet -m 0750 /etc/linnet\n" +
		"  install linnet /usr/bin && cp linnet.service /etc/systemd/system\n" +
		"  mv -T PATH/TO/linnet-data /var/lib/linnet   # to keep existing users and messages; stop that broker first\n  systemctl enable --now linnet"},
	{"linnet", "limit limits throttle settings", "use linnet config show limits, and linnet config set KEY=VALUE; for one client, use linnet clients limit CLIENT RATE"},
	{"linnet", "metrics prometheus", "use linnet stats; Prometheus scrapes /metrics at the dashboard's address, with a bearer token from linnet keys add prometheus --scope metrics"},
	{"linnet", "audit", "use linnet changes"},
	{"linnet", "webhook webhooks", "linnet bridges lists webhooks; to forward messages over HTTP, see linnet bridges add --help"},
	{"linnet", "adduser useradd mosquitto_passwd password account accounts", "use linnet passwd add FILE USER for a password file, or linnet users add USER for the user database"},
	{"linnet", "check validate test verify", "use linnet config check FILE"},
	{"linnet", "convert migrate import", "use linnet config import BROKER FILE for a configuration, or linnet users import FILE for users"},
	{"linnet", "export", "use linnet users export, linnet config export or linnet backup"},
	{"linnet", "login", "commands on the broker's host need no login; from other hosts, pass --api and an API key from linnet keys add"},
	{"linnet", "update", "install the new binary, and run linnet upgrade"},
	{"linnet", "cert certificate tls ssl", "use linnet listeners add secure protocol=tls to enable TLS, and linnet certs add NAME --out DIR to give a device a certificate\n" +
		"linnet status shows when the certificates in use expire"},
	{"linnet", "ban block", "use linnet bans add --client CLIENT"},
	{"linnet", "kick disconnect", "use linnet clients disconnect CLIENT"},
	{"linnet", "dashboard ui web admin", "linnet serve prints the dashboard URL at startup; for access from other hosts, start it with --admin 0.0.0.0:8081, and set admin.tls to encrypt that, or use linnet setup --remote-dashboard\n" +
		"To give someone a login, use linnet accounts add NAME --scope read"},
	{"linnet", "log logs", "the log goes to standard error, or to --log-file; for a service, use journalctl -u linnet\n" +
		"For a client's problems, use linnet connections --refused or linnet trace; for more detail, linnet log-level debug"},
	{"linnet", "port ports websocket websockets", "use linnet listeners; MQTT (port 1883) and WebSocket (port 8083) are on by default"},
	{"linnet", "plugin plugins", "bridges, rules and webhooks are built in; see linnet config doc bridges"},
	{"linnet", "conn", "use linnet bench to open many connections"},

	{"linnet config", "validate test verify", "use linnet config check FILE"},
	{"linnet config", "print example sample", "use linnet config default to print all settings"},
	{"linnet config", "convert migrate", "use linnet config import BROKER FILE"},
	{"linnet config check", "-c --config -f --file", "pass the file as an argument: linnet config check FILE"},
	{"linnet passwd", "-c -b create change update", "use linnet passwd add FILE USER, which also creates the file"},
	{"linnet passwd", "-D remove rm", "use linnet passwd delete FILE USER"},
	{"linnet passwd", "-p -P --password --pw", "the command prompts for the password; in scripts, use standard input or --password-file"},
	{"linnet users", "-p -P --password --pw", "the command prompts for the password; in scripts, use standard input or --password-file"},
	{"linnet users, linnet roles, linnet groups, linnet tenants, linnet accounts, linnet listeners, linnet rules, linnet bridges, linnet history", "remove rm", "did you mean delete?"},
	{"linnet history", "--since --csv --format", "use linnet history export FILTER --since 1h --csv"},
	{"linnet clients", "kick kill", "use linnet clients disconnect CLIENT"},
	{"linnet clients", "remove delete rm", "use linnet clients retire CLIENT to remove a device with its user and session, or linnet sessions delete CLIENT for the session alone"},
	{"linnet", "device devices retire", "use linnet clients --all to list devices, and linnet clients retire CLIENT to remove one"},
	{"linnet alarms", "add create set", "rules raise your own alarms, for example: linnet rules add silent filters=sensors/pump silence=10m 'to.alarm=${topic} is silent'"},
	{"linnet sessions", "remove rm kill clear", "use linnet sessions delete CLIENT"},
	{"linnet retained", "remove rm clear", "use linnet retained delete TOPIC"},
	{"linnet clients, linnet sessions", "ls", "did you mean list?"},
	{"linnet clients", "ban block", "use linnet bans add --client CLIENT"},
	{"linnet clients", "set throttle rate-limit --rate", "use linnet clients limit CLIENT RATE, in messages per second"},
	{"linnet clients", "offline --disconnected", "use linnet clients --offline"},
	{"linnet certs", "delete remove rm", "use linnet certs revoke NAME"},
	{"linnet certs", "create issue new", "use linnet certs add NAME --out DIR"},
	{"linnet backups", "add create", "use linnet backup"},
	{"linnet acl", "add set allow deny grant list show delete remove", "permissions belong to users: use linnet users add-rule USER allow all FILTER, linnet users remove-rule and linnet users show USER"},
	{"linnet acl", "check test", "use linnet acl explain to see a client's permissions"},

	{"linnet serve", "-f --file --conf-file --cfg", "use -c FILE"},
	{"linnet serve", "-v -V --verbose", "use -d for debug logging, or linnet version to print the version"},
	{"linnet serve", "--quiet --silent -q", "use --log-level error"},
	{"linnet serve", "--bind --bind-address --address --addr --listen --interface --ip", "use --host ADDRESS, and -p for the port; by default, other hosts can connect as soon as you run linnet users add USER"},
	{"linnet serve", "--tls --ssl --secure", "use --cert FILE and --key FILE"},
	{"linnet serve", "--websocket --websockets --websocket-port --websockets-port", "use --wsport PORT"},
	{"linnet serve", "-u -P --user --users --username --password --passwd --pw", "create a password file with linnet passwd add FILE USER, and pass it with --password-file"},
	{"linnet serve", "--cafile --cacert --client-ca", "use --ca FILE"},
	{"linnet serve", "--certfile --certificate", "use --cert FILE"},
	{"linnet serve", "--keyfile --private-key", "use --key FILE"},
	{"linnet serve", "--http-port --health --metrics", "use --http PORT"},
	{"linnet serve", "--acl", "use --acl-file FILE"},
	{"linnet serve", "--daemon --daemonize --detach --background -D", "the broker always runs in the foreground; use a service manager such as systemd"},
	{"linnet serve", "--persistence --persistence-location --storage --db --store", "use --data DIRECTORY"},
	{"linnet serve", "--api --dashboard --management --rest", "use --admin PORT"},
	{"linnet serve", "--version", "use linnet version"},

	{"linnet pub", "--payload --msg --body --text --data --content", "use --message (-m)"},
	{"linnet pub", "--interval --limit", "use --repeat NUMBER and --repeat-delay SECONDS"},
	{"linnet sub", "--json --output --output-mode --pretty", "use -F %j to print JSON"},
	{"linnet sub", "-s --filter --subscribe --topics", "use --topic (-t)"},
	{"linnet sub", "--remove-retained", "use linnet retained delete FILTER"},
	{"linnet sub", "-E", "use -W 1 to exit after one second"},
	{"linnet sub", "--random-filter", "omit it"},

	{clients, "--broker --server --address --addr --ip --hostname", "use --host (-h)"},
	{clients, "--user --login --user-name", "use --username (-u)"},
	{clients, "--password --passwd --pass", "use --pw (-P), or --pw-file"},
	{clients, "--client --identifier --cid --client-id --clientid", "use --id (-i)"},
	{clients, "-I --id-prefix", "use --id (-i), or omit it to let the broker assign a client ID"},
	{clients, "--capath --ca --cacert --ca-cert", "use --cafile FILE"},
	{clients, "--tls-use-os-certs", "use --tls, which trusts the system's CAs unless --cafile is set"},
	{clients, "--certificate --client-cert", "use --cert FILE"},
	{clients, "--tls-version --ciphers --tls-ciphers --tls-alpn --alpn --tls-engine --tls-engine-kpass-sha1 --tls-keyform --keyform", "omit it; TLS parameters are negotiated automatically"},
	{clients, "--psk --psk-identity", "pre-shared keys are not supported; use --cafile and --cert"},
	{clients, "--ssl --secure --mqtts", "use --tls"},
	{clients, "--protocol --transport --ws --wss --websocket --websockets --path", "use --url (-L) ws://HOST:8083/mqtt instead of --host and --port"},
	{clients, "--unix", "use --url (-L) unix:///PATH"},
	{clients, "--proxy", "SOCKS proxies are not supported; use --url (-L) with a directly reachable address"},
	{clients, "--mqtt-version --mqttver --version", "use --protocol-version (-V)"},
	{clients, "--no-clean --clean --clean-session --persistent", "sessions are clean by default; use --disable-clean-session (-c) to resume one"},
	{clients, "-A -M -S -o --bind --max-inflight --nodelay --srv", "omit it"},
	{clients, "--lwt --will", "use --will-topic and --will-payload"},
}

// adviceFor returns the table's entries for the words after a command.
func adviceFor(cmd *cobra.Command) map[string]string {
	all := map[string]string{}
	for at := cmd; at != nil; at = at.Parent() {
		for _, f := range foreignWords {
			for word := range strings.FieldsSeq(f.words) {
				if all[word] == "" && slices.Contains(strings.Split(f.commands, ", "), at.CommandPath()) && (at == cmd || word[0] == '-') {
					all[word] = f.answer
				}
			}
		}
	}
	return all
}

// suggestion returns the advice for a foreign word or the closest foreign flag, or suggests the closest of our own
// words. It returns "" if nothing is close.
func suggestion(cmd *cobra.Command, ours []string, words ...string) string {
	theirs := adviceFor(cmd)
	for _, word := range words {
		if answer := theirs[word]; answer != "" {
			return answer
		}
	}
	last := words[len(words)-1]
	maps.DeleteFunc(theirs, func(word, _ string) bool { return word[0] != '-' }) // too many words resemble a command: import, port
	like := suggest.Nearest(last, slices.Concat(ours, slices.Sorted(maps.Keys(theirs))))
	if like == "" || len(strings.Trim(last, "-")) < 2 {
		return ""
	}
	return cmp.Or(theirs[like], "did you mean "+like+"?")
}

// suggestForWord returns advice about an argument that is neither a command nor a value.
func suggestForWord(cmd *cobra.Command, word string) string {
	serves := !cmd.HasParent() || cmd.Name() == "serve"
	_, noNumber := strconv.ParseUint(word, 10, 16)
	_, noTruth := strconv.ParseBool(word)
	switch {
	case strings.HasPrefix(word, "\u2013"), strings.HasPrefix(word, "\u2014"), strings.HasPrefix(word, "\u2212"):
		return "it starts with a typographic dash, as inserted by word processors; retype it with -"
	case !cmd.HasParent() && word == "members":
		return config.MembersRemoved
	case serves && noNumber == nil:
		return "use linnet -p " + word + " to set the port"
	case serves && isConfiguration(word):
		return "use linnet -c " + word + " to load a configuration file"
	case strings.HasPrefix(cmd.CommandPath(), "linnet subscriptions") && suggestion(cmd, commandsOf(cmd), word) == "":
		return "select subscriptions with --client CLIENT or --topic TOPIC; for other commands, see linnet subscriptions --help"
	case cmd.HasSubCommands():
		return suggestCommand(cmd, word)
	case noTruth == nil || word == "yes" || word == "no" || word == "on" || word == "off":
		return "use = to give a boolean flag a value, as in --flag=false"
	case cmd.Name() == "trace":
		return "use linnet trace --client CLIENT for a device, or --topic FILTER; --payload also shows the payloads"
	case cmd.Flags().ShorthandLookup("t") != nil:
		return `put the topic after -t, and quote values that contain spaces: -t a/b -m "good morning"`
	case cmd.Name() == "why":
		return WhyHint
	case cmd.Flags().Lookup("client") != nil:
		return "put a client ID after --client, and quote values that contain spaces"
	}
	return "remove it, or quote the value if it contains spaces"
}

// WhyHint leads from "linnet why" to both of the questions that people ask about a client.
const WhyHint = "for a message, use linnet why --topic TOPIC --client CLIENT; to see why a client cannot connect, use linnet connections --search CLIENT"

// isConfiguration reports whether a word looks like the name of a configuration file.
func isConfiguration(word string) bool {
	return filepath.Base(word) != word || slices.Contains([]string{".conf", ".yaml", ".yml", ".json", ".toml"}, filepath.Ext(word))
}

// suggestCommand names the command that is most like a word, or all.
func suggestCommand(cmd *cobra.Command, word string) string {
	known := commandsOf(cmd)
	return cmp.Or(suggestion(cmd, known, word), "available commands are "+strings.Join(known, ", "))
}

func commandsOf(cmd *cobra.Command) (names []string) {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	return names
}

// FlagError says what is wrong with a flag, and what was probably meant.
func FlagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return cli.Usagef("%s", unknownFlag(cmd, unknown))
	}
	if bare, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return NeedsValue(bare.GetFlag())
	}
	if wrong, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return cli.Usagef("flag --%s: invalid value %q; %s", wrong.GetFlag().Name, wrong.GetValue(), wrong.Unwrap())
	}
	return cli.WrongUsage(err)
}

// NeedsValue is the error of a flag without its value.
func NeedsValue(f *pflag.Flag) error {
	_, usage := pflag.UnquoteUsage(f)
	return cli.Usagef("flag --%s requires a value: %s", f.Name, usage)
}

// memberFlags are refused with config.MembersRemoved.
var memberFlags = []string{"--member", "--member-peers", "--all-members"}

func unknownFlag(cmd *cobra.Command, unknown *pflag.NotExistError) string {
	words := []string{"--" + unknown.GetSpecifiedName()}
	if letters := unknown.GetSpecifiedShortnames(); letters != "" {
		words = []string{"-" + unknown.GetSpecifiedName(), "--" + letters} // a long name with one dash, perhaps
	}
	if long := words[len(words)-1]; slices.Contains(memberFlags, long) {
		return "flag " + long + ": " + config.MembersRemoved
	}
	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, "--"+f.Name)
		}
	})
	return "unknown flag " + words[0] + ": " + cmp.Or(suggestion(cmd, known, words...), "see "+cmd.CommandPath()+" --help")
}
