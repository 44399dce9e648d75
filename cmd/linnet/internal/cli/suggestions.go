package cli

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
	{"linnet", "stop quit kill shutdown down", "press Ctrl-C where it runs; for a service: systemctl stop linnet"},
	{"linnet", "restart", "linnet reload --restart does so at once; for a service: systemctl restart linnet"},
	{"linnet", "status ping health info", "linnet healthcheck says whether it serves, linnet stats what it does"},
	{"linnet", "user users adduser useradd mosquitto_passwd password account accounts", "linnet passwd add FILE USER adds a user"},
	{"linnet", "check validate test verify", "use linnet config check FILE"},
	{"linnet", "convert migrate", "use linnet config import BROKER FILE"},
	{"linnet", "cert certificate tls ssl", "linnet certs makes certificates"},
	{"linnet", "kick disconnect", "use linnet clients disconnect CLIENT"},
	{"linnet", "dashboard ui web admin", "linnet serve prints the address of the dashboard when it starts"},
	{"linnet", "log logs", "the log is on standard error, or in the file of --log-file; for a service: journalctl -u linnet"},
	{"linnet", "plugin plugins", "bridges, rules and webhooks are in the configuration: linnet config doc bridges"},
	{"linnet", "conn", "linnet bench opens many connections"},

	{"linnet config", "validate test verify", "use linnet config check FILE"},
	{"linnet config", "show print get example sample", "linnet config default prints all keys"},
	{"linnet config", "convert migrate", "use linnet config import BROKER FILE"},
	{"linnet config check", "-c --config -f --file", "name the file alone: linnet config check FILE"},
	{"linnet passwd", "-c -b create set change update", "linnet passwd add FILE USER adds a user and makes the file"},
	{"linnet passwd", "-D remove rm", "use linnet passwd delete FILE USER"},
	{"linnet passwd", "-p -P --password --pw", "the password is asked for; scripts give it on standard input or with --password-file"},
	{"linnet clients", "list ls", "linnet clients alone lists them"},
	{"linnet clients", "kick remove delete kill", "use linnet clients disconnect CLIENT"},
	{"linnet sessions", "list ls", "linnet sessions alone lists them"},
	{"linnet sessions", "remove rm kill clear", "use linnet sessions delete CLIENT"},
	{"linnet retained", "list ls", "linnet retained alone lists them"},
	{"linnet retained", "remove rm clear", "use linnet retained delete TOPIC"},
	{"linnet acl", "check test", "linnet acl explain says what a client may do"},

	{"linnet serve", "-f --file --conf-file --cfg", "use -c FILE"},
	{"linnet serve", "-v -V --verbose", "-d logs all that happens, and linnet version prints the version"},
	{"linnet serve", "--quiet --silent -q", "use --log-level error"},
	{"linnet serve", "--bind --bind-address --address --addr --listen --interface --ip", "use --host ADDRESS, and -p for the port"},
	{"linnet serve", "--tls --ssl --secure", "use --cert FILE and --key FILE"},
	{"linnet serve", "--websocket --websockets --websocket-port --websockets-port", "use --wsport PORT"},
	{"linnet serve", "-u -P --user --users --username --password --passwd --pw", "linnet passwd add FILE USER makes a file of users for --password-file"},
	{"linnet serve", "--cafile --cacert --client-ca", "use --ca FILE"},
	{"linnet serve", "--certfile --certificate", "use --cert FILE"},
	{"linnet serve", "--keyfile --private-key", "use --key FILE"},
	{"linnet serve", "--http-port --health --metrics", "use --http PORT"},
	{"linnet serve", "--acl", "use --acl-file FILE"},
	{"linnet serve", "--daemon --daemonize --detach --background -D", "it stays in the foreground: let a service manager such as systemd start it"},
	{"linnet serve", "--persistence --persistence-location --storage --db --store", "use --data DIRECTORY"},
	{"linnet serve", "--api --dashboard --management --rest", "use --admin PORT"},
	{"linnet serve", "--version", "use linnet version"},

	{"linnet pub", "--payload --msg --body --text --data --content", "use --message (-m)"},
	{"linnet pub", "--interval --limit", "use --repeat NUMBER and --repeat-delay SECONDS"},
	{"linnet sub", "--json --output --output-mode --pretty", "-F %j prints JSON"},
	{"linnet sub", "-s --filter --subscribe --topics", "use --topic (-t)"},
	{"linnet sub", "--remove-retained", "use linnet retained delete FILTER"},
	{"linnet sub", "-E", "-W 1 ends after a second"},
	{"linnet sub", "--random-filter", "leave it out"},

	{clients, "--broker --server --address --addr --ip --hostname", "use --host (-h)"},
	{clients, "--user --login --user-name", "use --username (-u)"},
	{clients, "--password --passwd --pass", "use --pw (-P), or --pw-file"},
	{clients, "--client --identifier --cid --client-id --clientid", "use --id (-i)"},
	{clients, "-I --id-prefix", "use --id (-i); without it the broker chooses one"},
	{clients, "--capath --ca --cacert --ca-cert", "use --cafile FILE"},
	{clients, "--tls-use-os-certs", "use --tls: without --cafile the authorities of the system count"},
	{clients, "--certificate --client-cert", "use --cert FILE"},
	{clients, "--tls-version --ciphers --tls-ciphers --tls-alpn --alpn --tls-engine --tls-engine-kpass-sha1 --tls-keyform --keyform", "leave it out: client and broker agree by themselves"},
	{clients, "--psk --psk-identity", "there are no pre-shared keys: use --cafile and --cert"},
	{clients, "--ssl --secure --mqtts", "use --tls"},
	{clients, "--protocol --transport --ws --wss --websocket --websockets --path", "use --url (-L) ws://HOST:8083/mqtt in place of --host and --port"},
	{clients, "--unix", "use --url (-L) unix:///PATH"},
	{clients, "--proxy", "use --url (-L) with the address that leads there: there is no SOCKS"},
	{clients, "--mqtt-version --mqttver --version", "use --protocol-version (-V)"},
	{clients, "--no-clean --clean --clean-session --persistent", "--disable-clean-session (-c) continues a session, else it is a new one"},
	{clients, "-A -M -S -o --bind --max-inflight --nodelay --srv", "leave it out"},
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

// suggestion returns the advice for the closest foreign word, or suggests the closest of our own words. It
// returns "" if nothing is close.
func suggestion(cmd *cobra.Command, ours []string, words ...string) string {
	theirs := adviceFor(cmd)
	for _, word := range words {
		if answer := theirs[word]; answer != "" {
			return answer
		}
	}
	last := words[len(words)-1]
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
		return "it begins with a long dash, as text programs write it: type - anew"
	case serves && noNumber == nil:
		return "use linnet -p " + word + " for a port"
	case serves && isConfiguration(word):
		return "use linnet -c " + word + " for a configuration file"
	case cmd.HasSubCommands():
		return suggestCommand(cmd, word)
	case noTruth == nil || word == "yes" || word == "no" || word == "on" || word == "off":
		return "a flag that is on or off takes its word with =, as in --flag=false"
	case cmd.Flags().ShorthandLookup("t") != nil:
		return `a topic belongs behind -t, and a text with blanks in quotes: -t a/b -m "good morning"`
	}
	return "leave it out, or put a value with blanks in quotes"
}

// isConfiguration reports whether a word looks like the name of a configuration file.
func isConfiguration(word string) bool {
	return filepath.Base(word) != word || slices.Contains([]string{".conf", ".yaml", ".yml", ".json", ".toml"}, filepath.Ext(word))
}

// suggestCommand names the command that is most like a word, or all.
func suggestCommand(cmd *cobra.Command, word string) string {
	known := commandsOf(cmd)
	return cmp.Or(suggestion(cmd, known, word), "there are "+strings.Join(known, ", "))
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
		return Usagef("%s", unknownFlag(cmd, unknown))
	}
	if bare, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return NeedsValue(bare.GetFlag())
	}
	if wrong, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		f := wrong.GetFlag()
		return Usagef("flag --%s: %q is not allowed: use %s", f.Name, wrong.GetValue(), cmp.Or(expectedValues[f.Value.Type()], wrong.Unwrap().Error()))
	}
	return WrongUsage(err)
}

// NeedsValue is the error of a flag without its value.
func NeedsValue(f *pflag.Flag) error {
	_, usage := pflag.UnquoteUsage(f)
	return Usagef("flag --%s needs a value: %s", f.Name, usage)
}

// expectedValues describes the values of each pflag type.
var expectedValues = map[string]string{
	"int": "a whole number", "int64": "a whole number", "uint": "a whole number from 0", "bool": "true or false", "duration": "a duration like 10s or 1m30s",
}

func unknownFlag(cmd *cobra.Command, unknown *pflag.NotExistError) string {
	words := []string{"--" + unknown.GetSpecifiedName()}
	if letters := unknown.GetSpecifiedShortnames(); letters != "" {
		words = []string{"-" + unknown.GetSpecifiedName(), "--" + letters} // a long name with one dash, perhaps
	}
	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, "--"+f.Name)
		}
	})
	return "there is no flag " + words[0] + ": " + cmp.Or(suggestion(cmd, known, words...), cmd.CommandPath()+" --help lists them")
}
