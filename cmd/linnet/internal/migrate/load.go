package migrate

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
)

// Load returns the configuration of a process: the defaults, overridden by the file, then by environ
// (NAME=value entries). If name is empty, LINNET_CONFIG names the file, and if that is unset there is no
// file. The file may also be Mosquitto's or hmq's. All errors are returned together, as config.Problems. The
// caller applies flags and calls Validate.
func Load(name string, environ []string) (*config.Config, error) {
	if name == "" {
		name = FileVariable(environ)
	}
	if name == "" {
		return config.Parse("", nil, environ...)
	}
	text, err := textfile.ReadPEM(name) // parse decodes it
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	return parse(name, text, environ)
}

// FileVariable returns the value of LINNET_CONFIG.
func FileVariable(environ []string) string {
	var name string
	for _, entry := range environ {
		if value, ok := strings.CutPrefix(entry, config.FileVariable+"="); ok {
			name = value
		}
	}
	return name
}

// parse detects which broker's file it is given, and reads it.
func parse(name string, text []byte, environ []string) (*config.Config, error) {
	if theirs := textfile.Lines(text); isMosquitto(name, theirs) { // its comments may be in any encoding
		im := newImporter(Mosquitto, name)
		return im.applyEnvironment(im.mosquitto(theirs), environ)
	}
	text, err := textfile.Decode(name, text)
	if err != nil {
		return nil, err
	}
	if isObject(text) {
		im := newImporter(HMQ, name)
		return im.applyEnvironment(im.hmqDirect(text), environ)
	}
	c, err := config.Parse(name, text, environ...)
	if errs, ok := errors.AsType[config.Problems](err); ok {
		if broker := detectBroker(name, text); broker != "" {
			like := config.Problem{At: name, Text: fmt.Sprintf("this looks like a configuration file for %s; convert it with linnet config import %s %s", broker, broker, name)}
			return nil, append(config.Problems{like}, errs...)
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

// isObject reports whether a string is a JSON object.
func isObject(text []byte) bool {
	text = bytes.TrimLeft(text, " \t\r\n")
	return len(text) > 0 && text[0] == '{'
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
