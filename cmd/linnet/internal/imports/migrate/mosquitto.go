package migrate

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/suggest"
	"github.com/linnetmq/linnet/internal/textfile"
)

// mosquittoFile collects the settings of a mosquitto.conf and the files that it includes. Their meaning comes
// from mosquitto.conf(5) and, where that is silent, from Mosquitto's src/conf.c. Where versions 2.0 and 2.1
// differ, 2.0 is followed.
type mosquittoFile struct {
	im       *importer
	settings map[string]mosquittoSetting
	lines    map[scopedName]mosquittoLine
	problems config.Problems
	at       config.Place // position of the line being read

	defaultListener *mosquittoListener   // the default listener, whose settings come before any "listener" line of a file
	listeners       []*mosquittoListener // from the "listener" lines, followed by defaultListener if it is opened
	current         *mosquittoListener
	reachable       bool // a line specifies where to listen; otherwise Mosquitto serves localhost only

	perListener        bool                   // access settings apply to the current listener
	accessSeen         bool                   // an access setting has been seen
	defaultAccessLines []string               // with perListener, the lines that have access settings of the default listener
	security           mosquittoSecurity      // applies to all listeners, unless perListener
	plugins            map[string]string      // plugin_load name to file
	usedPlugins        []string               // the names in plugin_use lines
	options            map[string]string      // plugin options
	lastPlugin         string                 // the file of the plugin that options apply to
	filePlugins        map[string]*filePlugin // by plugin_load name; nil for other plugins
	lastFilePlugin     *filePlugin            // nil unless lastPlugin is one
	dynamic            config.DynamicSecurity
	goAuth             bool             // the mosquitto-go-auth plugin is loaded
	prefix             string           // clientid_prefixes, which has a single value
	bridge             *mosquittoBridge // from the last "connection" line of a file
	bridges            []*mosquittoBridge

	logs, levels []string // log_dest and log_type
	database     struct {
		kept      bool
		dir, file string
	}
}

// mosquittoSecurity holds access settings.
type mosquittoSecurity struct {
	anonymous             string // one of our access.anonymous values; "" if not set
	passwordFile, aclFile string // paths of password_file and acl_file
	filePlugins           []*filePlugin
	dynamic               bool     // the dynamic security plugin applies
	restrictions          []string // restrictions on clients that cannot be expressed here
}

type mosquittoListener struct {
	at                 config.Place // position of its "listener" line
	configured         bool         // it has a setting, which makes Mosquitto open the default listener
	port               int64        // 0: host is the path of a Unix socket
	host               string
	device, family     string // bind_interface and socket_domain
	protocol           string
	tls                config.Certificates
	caPath             string // capath
	origins            []string
	versions           []string // accept_protocol_versions; nil accepts all
	proxy              bool
	connections        int
	qos                byte
	security           mosquittoSecurity
	mountPoint         string
	anonymous          string   // listener_allow_anonymous, which overrides allow_anonymous
	usernameAsClientID bool     // use_username_as_clientid
	restrictions       []string // as in mosquittoSecurity
}

func newMosquittoListener() *mosquittoListener { return &mosquittoListener{protocol: "mqtt", qos: 2} }

// mosquitto reads a mosquitto.conf.
func (im *importer) mosquitto(text []byte) error {
	m := &mosquittoFile{im: im, settings: mosquittoSettings(), defaultListener: newMosquittoListener(), plugins: map[string]string{}, options: map[string]string{}}
	m.lines, m.filePlugins = map[scopedName]mosquittoLine{}, map[string]*filePlugin{}
	c := im.Config
	c.Capabilities.MaximumInflight = mosquittoInflight
	c.Capabilities.MaximumPacketSize = 0 // not set yet
	m.read(im.File, text)
	m.checkPortCollisions()
	if err := m.problems.Err(); err != nil {
		return err
	}
	if c.Capabilities.MaximumPacketSize == 0 {
		c.Capabilities.MaximumPacketSize = config.MaxPacketSize
		im.note("capabilities.maximum_packet_size", "Mosquitto 2.0 has no limit, so this is the maximum that MQTT allows. The default in Mosquitto 2.1 is 2000000B.")
	}
	m.importGoAuth()
	m.importListeners()
	m.importBridges()
	m.importTopicAliases()
	m.reportDifferences()
	m.importLogging()
	m.importPersistence()
	c.Capabilities.Compatibilities.MosquittoSys = true
	m.importPartialSubscriptions()
	return nil
}

// read reads a file. At the start of each file, the default listener is the current one.
func (m *mosquittoFile) read(name string, text []byte) {
	at, current, bridge := m.at, m.current, m.bridge
	m.current, m.bridge = m.defaultListener, nil
	n := 0
	for line := range bytes.Lines(text) {
		n++
		m.at = config.Place{File: name, Line: n, Column: 1}
		m.line(strings.TrimSpace(string(line)))
	}
	m.at, m.current, m.bridge = at, current, bridge
}

// line handles one line.
func (m *mosquittoFile) line(line string) {
	if line == "" || line[0] == '#' {
		return
	}
	name, value := line, ""
	if end := strings.IndexAny(line, " \t"); end >= 0 {
		name, value = line[:end], strings.TrimSpace(line[end:])
	}
	set := m.settings[name]
	switch {
	case strings.HasPrefix(name, "auth_opt_"), strings.HasPrefix(name, "plugin_opt_"): // a plugin option; the plugin was already reported
		m.option(name, value)
	case set == nil:
		m.fail(name, "unknown Mosquitto setting%s", m.suggestSetting(name))
	case value == "":
		m.fail(name, "the value is missing")
	case strings.HasPrefix(value, "= "):
		m.fail(name, "Mosquitto files do not use =; write %s %s", name, value[2:])
	case !utf8.ValidString(value):
		m.fail(name, "the value is not valid UTF-8; convert the file to UTF-8")
	default:
		m.remember(name, value)
		set(m, name, value)
	}
}

func (m *mosquittoFile) fail(name, format string, args ...any) {
	m.problems.Add(m.at, strings.ToValidUTF8(name, "?"), format, args...)
}

// suggestSetting returns the setting that was probably meant.
func (m *mosquittoFile) suggestSetting(name string) string {
	if like := suggest.Nearest(name, slices.Sorted(maps.Keys(m.settings))); like != "" {
		return "; did you mean " + like + "?"
	}
	return ""
}

// where returns the position of the current line, for messages.
func (m *mosquittoFile) where() string {
	if m.at.File == m.im.File {
		return fmt.Sprintf("line %d", m.at.Line)
	}
	return fmt.Sprintf("%s:%d", m.at.File, m.at.Line)
}

// include reads the files of a directory in Mosquitto's order. Nested includes are ignored.
func (m *mosquittoFile) include(dir string) {
	if m.at.File != m.im.File {
		return
	}
	files, err := filepath.Glob(filepath.Join(globEscape(dir), "*.conf"))
	if _, unreadable := os.ReadDir(dir); err != nil || unreadable != nil { // Glob ignores I/O errors
		m.fail("include_dir", "%v", errors.Join(err, unreadable))
		return
	}
	slices.SortFunc(files, func(a, b string) int { return slices.CompareFunc([]byte(a), []byte(b), mosquittoOrder) })
	for _, file := range files {
		if filepath.Base(file) == ".conf" {
			continue
		}
		text, err := textfile.ReadUnchecked(file)
		if err != nil {
			m.fail("include_dir", "%v", err)
			continue
		}
		m.read(file, textfile.Lines(text))
	}
}

// mosquittoOrder compares the letters of file names as Mosquitto does: a capital comes right before its
// lowercase letter.
func mosquittoOrder(a, b byte) int {
	return cmp.Or(cmp.Compare(unicode.ToUpper(rune(a)), unicode.ToUpper(rune(b))), cmp.Compare(a, b))
}

// globEscape creates a pattern that matches only the given path.
func globEscape(path string) string {
	if filepath.Separator == '\\' {
		return path // there is no escape, and no * or ? in a name
	}
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(path)
}

// access returns the access settings that a line applies to.
func (m *mosquittoFile) access() *mosquittoSecurity {
	m.accessSeen = true
	if !m.perListener {
		return &m.security
	}
	if line := m.where(); m.current == m.defaultListener && !slices.Contains(m.defaultAccessLines, line) {
		m.defaultAccessLines = append(m.defaultAccessLines, line)
	}
	return &m.current.security
}

// importPersistence makes a new store start with Mosquitto's stored data.
func (m *mosquittoFile) importPersistence() {
	if m.database.dir != "" {
		m.database.dir = m.im.installation.Path(m.database.dir)
		m.im.Place = filepath.Join(m.database.dir, config.MosquittoData)
		m.im.Stays = config.KeepDefaultData(m.im.Place)
		if !m.im.Stays {
			m.im.Config.DataDir = m.im.Place
			m.im.note("data_dir", "A subdirectory of Mosquitto's persistence_location.")
		}
	}
	if !m.database.kept {
		return
	}
	file := filepath.Join(m.database.dir, cmp.Or(m.database.file, "mosquitto.db"))
	if _, err := os.Stat(file); err == nil {
		m.im.Config.Store.MosquittoDB = file
		m.im.note("store.mosquitto_db", "Stop Mosquitto before you start Linnet for the first time, because Mosquitto writes this file when it exits.")
		if len(m.bridges) > 0 {
			m.im.Unstored = append(m.im.Unstored, "persistence: messages queued in Mosquitto for remote brokers are not imported. Let its bridges connect and "+
				"deliver them before you stop it.")
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		m.im.skipImportant("persistence: Mosquitto's stored data is not imported: %v.", err)
	}
}

// importLogging configures the log from log_dest and log_type.
func (m *mosquittoFile) importLogging() {
	l := &m.im.Config.Log
	console := false
	for _, dest := range m.logs {
		switch kind, file, _ := strings.Cut(dest, " "); kind {
		case "file":
			l.File = strings.TrimSpace(file)
		case "none":
			l.Output = "off"
		case "stdout", "stderr":
			console = true
		case "syslog", "topic", "dlt", "android":
			m.im.skipMinor("log_dest %s: Linnet logs only to standard error or to a file.", kind)
		}
	}
	switch {
	case l.File != "" && console:
		l.Output = "both"
	case l.File != "" || console:
		l.Output = ""
	}
	lo := len(mosquittoLevels)
	for _, kind := range m.levels {
		for i, kinds := range mosquittoLevels {
			if slices.Contains(kinds.words, kind) {
				lo = min(lo, i)
			}
		}
	}
	if lo < len(mosquittoLevels) {
		l.Level = mosquittoLevels[lo].level
	} else if len(m.levels) > 0 { // log_type none
		l.Output, l.File = "off", ""
	}
}

// mosquittoLevels maps our log levels to Mosquitto's log types.
var mosquittoLevels = []struct {
	level string
	words []string
}{
	{"debug", []string{"all", "debug", "subscribe", "unsubscribe", "internal", "websockets"}},
	{"info", []string{"information", "notice"}},
	{"warn", []string{"warning"}},
	{"error", []string{"error"}},
}
