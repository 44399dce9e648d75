package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// The leader applies its own listener settings to the clients of an edge node. So the edge node compares them with its
// configuration first. Every setting of a listener must match unless it is neutral, or is a transport setting that the edge
// node enforces.

// ListenerAccess describes what a listener grants. It has no secrets. Its JSON form is sent between releases.
type ListenerAccess struct {
	// Settings has those that differ from their defaults, by key.
	Settings map[string]string `json:"settings,omitempty"`
	Secure   bool              `json:"secure,omitempty"`
	// The others include what the listener inherits from other sections.
	Anonymous        string `json:"anonymous"`
	DefaultAnonymous string `json:"default_anonymous"` // for a listener that does not set it
	ClientIDs        string `json:"client_ids,omitempty"`
	ACLFile          bool   `json:"acl_file,omitempty"`
	Tenants          bool   `json:"tenants,omitempty"`
	// Files are those of AccessFiles.
	Files map[string]AccessFile `json:"files,omitempty"`
	// Address and ExplicitID are for MovedListeners.
	Address    string `json:"address,omitempty"`
	ExplicitID bool   `json:"explicit_id,omitempty"`
}

// AccessFile identifies a file that determines who may connect, or what they may do.
type AccessFile struct {
	Path   string `json:"path"`             // with forward slashes
	Digest string `json:"digest,omitempty"` // of the content; this package does not set it
}

// AccessFiles returns, by key, the files that the leader applies to a listener's clients, including inherited ones. relayed is
// as for CheckEdgeListener.
func (c *Config) AccessFiles(l *Listener, relayed bool) map[string]AccessFile {
	all := map[string]AccessFile{}
	add := func(key, name string) {
		if name != "" {
			all[key] = AccessFile{Path: filepath.ToSlash(name)}
		}
	}
	if l.ForClients() {
		add("password_file", cmp.Or(l.PasswordFile, c.Access.PasswordFile))
		add("acl_file", cmp.Or(l.ACLFile, c.Access.ACLFile))
		add("ledger_file", c.Access.LedgerFile)
	}
	if relayed {
		add("tls.client_ca_file", l.TLS.CAFile)
		add("tls.crl_file", l.TLS.CRLFile)
	}
	return all
}

// ListenerAccess describes all listeners, by ID.
func (c *Config) ListenerAccess() map[string]*ListenerAccess {
	all := map[string]*ListenerAccess{}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		a := c.accessAt(l)
		a.Address, a.ExplicitID = l.Address, c.hasExplicitID(i)
		if c.own != nil && c.own.listeners[l.ID] != nil { // the positions do not apply without the pending listeners
			a.ExplicitID = c.own.listeners[l.ID].ExplicitID
		}
		all[l.ID] = a
	}
	return all
}

func (c *Config) accessAt(l *Listener) *ListenerAccess {
	blank := new(Listener)
	blank.keys().reset()
	settings, defaults := l.accessSettings(), blank.accessSettings()
	maps.DeleteFunc(settings, func(key, value string) bool { return value == defaults[key] })
	return &ListenerAccess{
		Settings: settings, Secure: l.Secure(), Anonymous: c.AnonymousAt(l), DefaultAnonymous: c.AnonymousAt(blank), ClientIDs: c.ClientIDsAt(l),
		ACLFile: cmp.Or(l.ACLFile, c.Access.ACLFile) != "", Tenants: c.Tenants.Enabled, Files: c.AccessFiles(l, true),
	}
}

func (l *Listener) accessSettings() map[string]string {
	all := map[string]string{}
	l.keys().walk("", func(key string, k *Key) {
		if neutral.ofListener(key) {
			return
		}
		if all[key] = text(k.Value); strings.HasSuffix(key, "_file") {
			all[key] = filepath.ToSlash(all[key])
		}
	})
	return all
}

// CheckEdgeListener returns an error if the leader would refuse all clients of an edge node's listener, or might grant
// them more than c does. relayed means that the leader also handles the listener's protocol.
func (c *Config) CheckEdgeListener(l *Listener, relayed bool, leader map[string]*ListenerAccess) error {
	own, theirs := c.accessAt(l), leader[l.ID]
	switch {
	case theirs == nil || !(&Listener{Protocol: cmp.Or(theirs.Settings["protocol"], TCP)}).ForClients() && l.ForClients():
		return errors.New("the leader has no listener with this ID; use the same listener IDs on all nodes")
	case theirs.Secure && !own.Secure:
		return errors.New("the leader's listener with this ID uses TLS; use the same protocol on all nodes")
	}
	var differing []string
	differ := func(differs bool, key string) {
		if differs {
			differing = append(differing, key)
		}
	}
	keys := maps.Clone(own.Settings)
	maps.Copy(keys, theirs.Settings)
	for key := range keys {
		compared := key != "anonymous" && (relayed || !transport.ofListener(key))
		differ(compared && !sameSetting(key, own.Settings[key], theirs.Settings[key], leader), key)
	}
	differ(theirs.Settings["tls.verify_client"] == Required && l.TLS.VerifyClient == "", "tls.verify_client")
	if l.ForClients() {
		strictness := []string{Everybody, Loopback, Nobody}
		differ(slices.Index(strictness, theirs.Anonymous) < slices.Index(strictness, c.edgeAnonymous(l, theirs)), "anonymous")
		differ(own.ClientIDs != "" && own.ClientIDs != theirs.ClientIDs, "client_ids")
		differ(own.ACLFile && !theirs.ACLFile, "acl_file")
		differ(own.Tenants && !theirs.Tenants, "tenants.enabled")
	}
	if slices.Sort(differing); len(differing) > 0 {
		return fmt.Errorf("the leader's listener with this ID has other access settings (%s); give each listener the same id and settings on all nodes",
			strings.Join(slices.Compact(differing), ", "))
	}
	return nil
}

// edgeAnonymous is AnonymousAt for an edge node, which follows the leader's access section unless it has its own.
func (c *Config) edgeAnonymous(l *Listener, leader *ListenerAccess) string {
	if l.Anonymous != "" || c.Access.Anonymous != "" || (&Config{Access: c.Access}).DefinesUsers() {
		return c.AnonymousAt(l)
	}
	return leader.DefaultAnonymous
}

// sameSetting compares two values. An edge node need not have the files that it names, so this compares only their paths. The
// directory may differ, unless another file of the leader matches the path at least as well.
func sameSetting(key, own, theirs string, leader map[string]*ListenerAccess) bool {
	if own == theirs || !strings.HasSuffix(key, "_file") {
		return own == theirs
	}
	matching := commonSuffix(own, theirs)
	for _, other := range leader {
		if other != nil && other.Files[key].Path != theirs && commonSuffix(own, other.Files[key].Path) >= matching {
			return false
		}
	}
	return matching > 0
}

// commonSuffix returns how many trailing elements two paths have in common.
func commonSuffix(a, b string) (n int) {
	x, y := strings.Split(a, "/"), strings.Split(b, "/") //arch:ok file paths
	for n < min(len(x), len(y)) && x[len(x)-1-n] == y[len(y)-1-n] {
		n++
	}
	return n
}
