package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// ListenerList is the list of listeners. Unlike Lists, it is not edited as text, and the name of an entry is its ID.
const ListenerList List = "listeners"

var errListenersInCluster = errors.New("each node of a cluster has its own listeners; edit the configuration file of every node, and run linnet reload there (see docs/guides/tls.md)")

var listenerID = regexp.MustCompile(`^[[:alnum:]][[:alnum:]._-]{0,63}$`)

// NewListenerChange returns the change that adds a listener. Keys and values are as for SetEntryValues. A TLS listener uses the
// broker's CA unless the settings say otherwise.
func (c *Config) NewListenerChange(id string, settings map[string]string) (StoredChange, error) {
	if !listenerID.MatchString(id) {
		return StoredChange{}, errors.New("id: use 1 to 64 ASCII letters, digits, dots, hyphens and underscores, beginning with a letter or digit")
	}
	settings = maps.Clone(settings)
	byDefault := func(key, value string) {
		if _, given := settings[key]; !given {
			settings[key] = value
		}
	}
	l := Listener{Protocol: strings.ToLower(settings["protocol"])}
	if l.Secure() && c.canHaveCA() {
		byDefault("tls.internal_ca", "true")
	}
	// Browsers cancel a WebSocket connection whose server asks for a certificate.
	if settings["tls.internal_ca"] == "true" && l.ForClients() && !l.IsWebSocket() {
		byDefault("tls.verify_client", Optional)
	}
	blank := new(Listener)
	blank.keys().reset()
	blank.ID = id
	return c.ListenerChange(blank, settings)
}

// ListenerChange returns the change that applies settings to a listener, and refuses those that the management API must not make.
func (c *Config) ListenerChange(l *Listener, settings map[string]string) (StoredChange, error) {
	if c.Cluster.Address != "" {
		return StoredChange{}, errListenersInCluster
	}
	if _, given := settings["tls.identity"]; !given && l.startsAcceptingDevices(settings) {
		settings = maps.Clone(settings)
		settings["tls.identity"] = CommonName
	}
	edited := *l
	if _, given := settings["protocol"]; given && edited.Path == DefaultWSPath {
		edited.Path = "" // it is filled in again if it applies
	}
	text, err := SetEntryValues(ListenerList, entryYAML(edited.keys(), ListenerList.in(c).fresh()), settings)
	return StoredChange{Key: string(ListenerList), Name: l.ID, Text: text}, cmp.Or(err, l.checkEditable(settings), l.checkKeepsSocket(text))
}

// startsAcceptingDevices reports whether settings make a listener ask for certificates from the broker's CA.
func (l *Listener) startsAcceptingDevices(settings map[string]string) bool {
	internal, given := settings["tls.internal_ca"]
	usesCA := internal == "true" || !given && l.TLS.InternalCA
	return usesCA && l.TLS.CAFile == "" && l.TLS.VerifyClient == "" && settings["tls.verify_client"] != ""
}

// checkKeepsSocket returns an error if the text of a listener would create a Unix socket, or move or change that of l.
func (l *Listener) checkKeepsSocket(text string) error {
	var next Listener
	keys := next.keys()
	keys.reset()
	(&decoder{positions: map[string]Place{}}).document([]byte(text), "", Group(keys)) // merging it reports the problems
	if next.Protocol == Unix && (l.Protocol != Unix || next.Address != l.Address || next.UnixMode != l.UnixMode) {
		return errors.New("the API does not accept Unix sockets; edit the configuration file to use one")
	}
	return nil
}

// checkEditable refuses settings that concern the host's files, or would send a saved secret to a new address. Removing a file is allowed.
func (l *Listener) checkEditable(settings map[string]string) error {
	var problems Problems
	keys := l.keys()
	for _, path := range slices.Sorted(maps.Keys(settings)) {
		_, newKey := settings["tls.acme.eab_hmac_key"]
		switch k, value := keys.find(path), settings[path]; {
		case path == "id":
			problems.Add(Place{}, path, "a listener cannot be renamed; add another, and delete this one")
		case k == nil, readsHost(k) && value != "": // all the settings in a list are files
			problems.Add(Place{}, path, noFileSettings+"; for a certificate, use tls.cert_pem and tls.key_pem")
		case isSecret(k) && value == hiddenText:
			problems.Add(Place{}, path, "%s stands for a hidden secret; enter the complete value, or omit the setting", hiddenText)
		case path == "tls.acme.directory_url" && l.TLS.ACME.EABKey.Given() && !newKey:
			problems.Add(Place{}, path, "a saved eab_hmac_key is not used with a new CA; enter it again in the same change, or set it to an empty value")
		}
	}
	return problems.Err()
}

// CheckListenersApply returns an error if changing the listeners of c to those of next would have to wait for a restart.
func (c *Config) CheckListenersApply(next *Config) error {
	if why := ListenersNeedRestart(c, next); why != "" {
		return fmt.Errorf("this change requires a restart, so make it in the configuration file: %s", why)
	}
	return nil
}

// ListenerView describes listener i without its secrets. Address is as configured.
func (c *Config) ListenerView(i int) apitypes.ConfigListener {
	l, defaults := &c.Listeners[i], ListenerList.in(c).fresh()
	view := apitypes.ConfigListener{ID: l.ID, Protocol: l.Protocol, Address: l.Address, Source: SourceDefault, Settings: map[string]string{}}
	l.keys().walk("", func(path string, k *Key) {
		if def := defaults.find(path); isSetting(k) && path != "id" && (def == nil || comparisonKey(def.Value) != comparisonKey(k.Value)) {
			view.Settings[path] = text(k.Value)
		}
	})
	if l.ForClients() {
		view.Anonymous, view.Access = c.AnonymousAt(l), c.whoMayConnect(l)
	}
	if j := c.Stored().index(string(ListenerList), l.ID); j >= 0 && c.StoredStatus()[j].State == StateActive {
		view.Source = SourceStored
	} else if place, given := c.positions[Element(string(ListenerList), i)]; given {
		view.Source = c.sourceAt(place)
	}
	switch t := &l.TLS; {
	case !l.Secure():
	case t.IsInternal():
		view.Certificate = "internal_ca"
	case t.ACME.Enabled():
		view.Certificate = "acme"
	case t.IsPasted():
		view.Certificate = "cert_pem"
	default:
		view.Certificate = "cert_file"
	}
	return view
}

// CheckNoListeners returns an error if a single broker's changes would keep it from becoming a node of a cluster.
func (all StoredChanges) CheckNoListeners() error {
	if !all.touch(string(ListenerList)) {
		return nil
	}
	return errors.New(`the nodes of a cluster take their listeners only from their files; copy the listeners from "linnet config export --secrets" ` +
		`into the file, and run "linnet config reset listeners"`)
}

// CanDisconnect reports whether changing or resetting a setting or an entry, given by its ID, needs a confirmation if it disconnects
// clients.
func CanDisconnect(id string) bool {
	key, _, _ := strings.Cut(id, "/") //arch:ok not a topic
	return isUnder(key, []string{string(ListenerList), "tenants", "access.anonymous", "access.client_ids"})
}
