package acme

import (
	"fmt"
	"net"
	"os/exec"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// CheckFiles calls fail for each file or command that an order would need and could not use.
func CheckFiles(cfg *config.Config, fail func(key string, err error)) {
	if cfg.Cluster.IsEdge() { // it never orders
		return
	}
	for _, s := range cfg.ACMESections() {
		r := NewRequest(&s.ACME)
		if _, err := newClient(r); err != nil {
			fail(s.Key+".ca_file", err)
		}
		if _, err := r.eabKey(); err != nil {
			fail(s.Key+".eab_hmac_key", err)
		}
		if r.Challenge() != config.DNS01 {
			continue
		}
		if _, err := exec.LookPath(r.DNSCommand[0]); err != nil {
			fail(s.Key+".dns_command", fmt.Errorf("%w; list an executable file, followed by each argument as a separate element", err))
		}
	}
}

// Finding is what "config check" reports about an acme section.
type Finding struct {
	Key         string
	Status      string // "" if an earlier section has the same certificate
	HTTPAddress string // the address that must be free, or ""
	Warnings    []string
}

// Examine describes the certificates of a configuration, without contacting a CA. The error concerns the state file.
func Examine(cfg *config.Config, now time.Time) (all []Finding, err error) {
	sections := cfg.ACMESections()
	var stored state
	if len(sections) > 0 && !cfg.Cluster.IsEdge() {
		stored, err = readState(statePath(cfg.DataDir))
	}
	first := map[string]config.ACMESection{}
	for _, s := range sections {
		r, f := NewRequest(&s.ACME), Finding{Key: s.Key}
		if other, shared := first[r.id]; shared {
			if other.Domains = s.Domains; !reflect.DeepEqual(other.ACME, s.ACME) {
				all = append(all, Finding{Key: s.Key, Warnings: []string{"shares its certificate with " + other.Key + ", whose settings differ and take precedence"}})
			}
			continue
		}
		first[r.id] = s
		f.Warnings = warnings(cfg, r)
		if r.Challenge() == config.HTTP01 {
			f.HTTPAddress = r.HTTPAddress
		}
		switch e := stored.Certificates[r.id]; {
		case cfg.Cluster.IsEdge():
			f.Status = "the certificate for " + r.names() + " comes from the cluster's leader"
		case e == nil:
			f.Status = fmt.Sprintf("a certificate for %s will be ordered from %s with the %s challenge", r.names(), r.DirectoryURL, r.Challenge())
		default:
			f.Status = fmt.Sprintf("the certificate for %s is valid until %s, and its root is %q", r.names(), formatTime(e.Current.expires()), e.Current.rootName())
			if e.Next != nil {
				f.Warnings = append(f.Warnings, rootAlarm(r, e).Text)
			} else if e.hasNoPreferredChain(r) {
				f.Warnings = append(f.Warnings, chainAlarm(r, e.Current).Text)
			} else if now.After(e.Current.last(renewalPart)) {
				f.Warnings = append(f.Warnings, "the certificate is due for renewal; start the broker, or see linnet alarms")
			}
		}
		all = append(all, f)
	}
	return all, err
}

// IsPublic reports whether a name can be a domain in the public DNS.
func IsPublic(name string) bool {
	private := []string{"", ".local", ".localhost", ".internal", ".lan", ".home", ".arpa", ".test", ".invalid", ".example"}
	return net.ParseIP(name) == nil && !slices.Contains(private, path.Ext(strings.ToLower(name)))
}

// warnings returns the likely reasons for which an order would fail.
func warnings(cfg *config.Config, r *Request) (all []string) {
	if r.DirectoryURL != config.LetsEncrypt { // a private CA has its own rules
		return all
	}
	for _, name := range r.Domains {
		if !IsPublic(name) {
			all = append(all, name+" is not a public domain, so Let's Encrypt will refuse it; use linnet certs, or set directory_url to a private CA")
		}
	}
	if r.Challenge() == config.HTTP01 && !strings.HasSuffix(r.HTTPAddress, ":80") {
		all = append(all, "the CA connects to port 80, which must be forwarded to "+r.HTTPAddress)
	}
	on443 := func(l config.Listener) bool {
		return l.Secure() && !l.OverUDP() && strings.HasSuffix(l.Address, ":443")
	}
	if r.Challenge() == config.TLSALPN01 && !slices.ContainsFunc(cfg.Listeners, on443) && !on443(cfg.Admin.Listener()) {
		all = append(all, "the CA connects to port 443, which must be forwarded to a TLS listener")
	}
	return all
}
