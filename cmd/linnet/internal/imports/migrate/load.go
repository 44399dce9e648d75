package migrate

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
)

// Load returns the configuration of a process: the defaults, overridden by the file, then by environ
// (NAME=value entries). If name is empty, LINNET_CONFIG names the file, and if that is unset there is no
// file. The file may also be Mosquitto's or hmq's. All errors are returned together, as config.Problems. The
// caller applies flags and calls Validate.
func Load(name string, environ []string) (*config.Config, error) {
	name, text, err := readConfig(name, environ)
	if err != nil {
		return nil, err
	}
	return parse(name, text, environ)
}

// LoadAndValidate is Load followed by Validate. If any setting is invalid, the error also lists the files
// that are missing, so that everything can be fixed in one pass. If only Validate fails, it returns the configuration too.
func LoadAndValidate(name string, environ []string) (*config.Config, error) {
	name, text, err := readConfig(name, environ)
	if err != nil {
		return nil, err
	}
	c, err := parse(name, text, environ)
	if err == nil {
		err = c.Validate()
	} else {
		c = nil
	}
	if problems, ok := errors.AsType[config.Problems](err); ok {
		return c, append(problems, config.MissingFiles(name, text, environ...)...).Err()
	}
	return c, err
}

// maxConfigBytes limits the configuration file, because parsing takes many times its size in memory.
const maxConfigBytes = 16 << 20

// readConfig returns the name and contents of the configuration file. Both are empty if there is none.
func readConfig(name string, environ []string) (string, []byte, error) {
	if name = cmp.Or(name, FileVariable(environ)); name == "" {
		return "", nil, nil
	}
	name = config.InstallationOf(environ).Path(name)
	if err := textfile.CheckSize(name, maxConfigBytes); err != nil {
		return "", nil, fmt.Errorf("read configuration: %w", err)
	}
	text, err := textfile.ReadUnchecked(name) // parse decodes it
	if err != nil {
		return "", nil, fmt.Errorf("read configuration: %w", err)
	}
	return name, text, nil
}

// FileVariable returns the value of LINNET_CONFIG. In the container image, it defaults to a mounted mosquitto.conf.
func FileVariable(environ []string) string {
	var name string
	for _, entry := range environ {
		if value, ok := strings.CutPrefix(entry, config.FileVariable+"="); ok {
			name = strings.TrimSuffix(value, "\r") // from an environment file with CRLF line endings
		}
	}
	return cmp.Or(name, config.InstallationOf(environ).MosquittoFile())
}

// parse reads a file that the broker can run with. For EMQX's file, it points to the import instead.
func parse(name string, text []byte, environ []string) (*config.Config, error) {
	c, err := parseByFormat(name, text, environ)
	if problems, ok := errors.AsType[config.Problems](err); ok && isEMQX(name, text) && strings.HasPrefix(problems[0].At, name) {
		return nil, config.Problems{importHint(EMQX, name)}
	}
	if err == nil {
		c.Install(config.InstallationOf(environ))
	}
	return c, err
}

// importHint says how to convert another broker's file.
func importHint(broker, name string) config.Problem {
	return config.Problem{At: name, Text: fmt.Sprintf("this looks like a configuration file for %s; convert it with linnet config import %s %s", broker, broker, name)}
}

// emqxSection matches the start of one of EMQX's top-level settings, such as "node {" or "mqtt.max_inflight =".
var emqxSection = regexp.MustCompile(`(?m)^(node|cluster|dashboard|listeners?|mqtt|authorization)((\.\w+)*[ \t]*\{|(\.\w+)+[ \t]*=)`)

// isEMQX reports whether a file looks like an emqx.conf, by its name or its settings.
func isEMQX(name string, text []byte) bool {
	return filepath.Base(name) == "emqx.conf" || filepath.Ext(name) == ".hocon" || emqxSection.Match(text)
}

// parseByFormat detects which broker's file it is given, and reads it.
func parseByFormat(name string, text []byte, environ []string) (*config.Config, error) {
	if theirs := textfile.Lines(text); isMosquitto(name, theirs) { // its comments may be in any encoding
		im := newImporter(Mosquitto, name)
		im.Imported.Text, im.installation = theirs, config.InstallationOf(environ)
		return im.applyEnvironment(im.mosquitto(theirs), environ)
	}
	text, err := textfile.Decode(name, text)
	if err != nil {
		return nil, err
	}
	if isHMQ(text) {
		im := newImporter(HMQ, name)
		im.Imported.Text = text
		if err := im.hmqDirect(text); err != nil {
			return nil, fmt.Errorf("%w (the file was read as hmq's JSON format)", err)
		}
		return im.applyEnvironment(nil, environ)
	}
	c, err := config.Parse(name, text, environ...)
	if errs, ok := errors.AsType[config.Problems](err); ok {
		if broker := detectBroker(name, text); broker != "" {
			return nil, append(config.Problems{importHint(broker, name)}, errs...)
		}
	}
	return c, err
}

// applyEnvironment applies the environment on top of an import, unless err reports that the import failed.
// Every listener is treated as explicitly requested, so none is skipped because its port is in use.
func (im *importer) applyEnvironment(err error, environ []string) (*config.Config, error) {
	if err == nil {
		err = im.Config.Overlay(environ)
	}
	if err != nil {
		return nil, err
	}
	for i := range im.Config.Listeners {
		im.Config.RequestListener(im.Config.Listeners[i].ID)
	}
	return im.Config, nil
}

// isMosquitto reports whether a file is a mosquitto.conf: by its name, or by its lines. The first significant
// line has no colon after its first word, unlike YAML, and some line is a Mosquitto setting.
func isMosquitto(name string, text []byte) bool {
	if filepath.Base(name) == "mosquitto.conf" {
		return true
	}
	settings, first := mosquittoSettings(), true
	for line := range bytes.Lines(text) {
		words := strings.Fields(string(line))
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		if first && (len(words) == 1 || !unicode.IsLetter(rune(words[0][0])) || strings.Contains(words[0], ":")) {
			return false
		}
		if first = false; len(words) > 1 && settings[words[0]] != nil {
			return true
		}
	}
	return false
}

// isHMQ reports whether a file is in hmq's format: a JSON object with at least as many of hmq's keys as of
// Linnet's. Linnet's own file may also be an object, because JSON is valid YAML.
func isHMQ(text []byte) bool {
	if !bytes.HasPrefix(bytes.TrimLeft(text, " \t\r\n"), []byte("{")) {
		return false
	}
	lead := 0
	for _, key := range objectKeys(text) {
		if slices.Contains(hmqKeys, key) {
			lead++
		}
		if config.IsTopLevel(key) {
			lead--
		}
	}
	if lead != 0 {
		return lead > 0
	}
	// Both formats have the key "cluster", under which hmq has only a host and a port.
	var file struct{ Cluster map[string]any }
	err := json.Unmarshal(text, &file)
	delete(file.Cluster, "host")
	delete(file.Cluster, "port")
	return err == nil && len(file.Cluster) == 0
}

var firstKey = regexp.MustCompile(`^\s*\{\s*"?(\w+)`)

// objectKeys returns the keys of an object in JSON or YAML, or only the first if it has a syntax error.
func objectKeys(text []byte) []string {
	var object map[string]any
	if json.Unmarshal(text, &object) == nil || yaml.Unmarshal(text, &object) == nil {
		return slices.Collect(maps.Keys(object))
	}
	if found := firstKey.FindSubmatch(text); found != nil {
		return []string{string(found[1])}
	}
	return nil
}

// topKeys are the keys by which other brokers' files are recognized.
var topKeys = map[string][]string{
	GMQTT:  {"delivery_retry_interval:", "max_inflight_messages:", "max_msgqueue_messages:", "http_server:", "listener:"},
	Comqtt: {"storage-way:", "bridge-way:", "auth:", "mqtt:", "redis:", "pprof-enable:"},
}

// detectBroker returns the broker that a YAML file seems to belong to, or "". The file must have one of that
// broker's topKeys, and no key that the broker would reject.
func detectBroker(name string, text []byte) string {
	for _, broker := range []string{GMQTT, Comqtt} {
		for line := range strings.Lines(string(text)) {
			if !slices.ContainsFunc(topKeys[broker], func(start string) bool { return strings.HasPrefix(line, start) }) {
				continue
			}
			_, err := Import(broker, name, text)
			if _, wrong := errors.AsType[config.Problems](err); !wrong {
				return broker
			}
		}
	}
	return ""
}
