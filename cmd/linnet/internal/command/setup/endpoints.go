package setup

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// endpoints describes how clients can connect to the configured broker.
type endpoints struct {
	cfg            *config.Config
	file, testPage string           // paths of the configuration and of the test page
	users, dir     string           // paths of the password file and of the certificate directory
	tls, wss       *config.Listener // nil if there is no such listener
	host           string           // the host that clients use: the requested one if the certificate is valid for it
	caFile         string           // the CA file that clients need; "" if the system roots suffice
	issuer         string           // the issuer whose certificate caFile is a placeholder for; "" if the file exists
}

func (s *setup) endpoints(cfg *config.Config) *endpoints {
	d := &endpoints{
		cfg: cfg, file: s.path(configFile), testPage: s.path(pageFile), users: s.path(usersFile), dir: s.path(certsDir), host: authority.LocalHostName(),
	}
	for i := range cfg.Listeners {
		switch l := &cfg.Listeners[i]; {
		case l.Protocol == config.TLS && d.tls == nil:
			d.tls = l
		case l.Protocol == config.WebSockets && d.wss == nil:
			d.wss = l
		}
	}
	for _, l := range []*config.Listener{d.wss, d.tls} {
		if l != nil && l.TLS.ACME.Enabled() {
			d.host, d.caFile, d.issuer = strings.Replace(l.TLS.ACME.Domains[0], "*", "HOST", 1), "", ""
		} else if l != nil {
			d.inspectCertificate(l.TLS.CertFile, s.host)
		}
	}
	return d
}

// inspectCertificate determines the host name in a certificate, and what clients need in order to trust it.
func (e *endpoints) inspectCertificate(file, requested string) {
	chain := pemfile.Certificates(file)
	if len(chain) == 0 {
		return
	}
	e.host = cmp.Or(hostIn(chain[0], requested), e.host)
	e.caFile, e.issuer = "", ""
	trusted := func(roots *x509.CertPool) bool {
		_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: pemfile.Pool(chain[1:])})
		return err == nil
	}
	beside := filepath.ToSlash(filepath.Join(filepath.Dir(file), "ca.pem"))
	switch {
	case trusted(nil):
	case trusted(pemfile.Pool(pemfile.Certificates(beside))):
		e.caFile = beside
	case bytes.Equal(chain[0].RawIssuer, chain[0].RawSubject):
		e.caFile = file
	default:
		e.caFile, e.issuer = "CA.pem", chain[len(chain)-1].Issuer.String()
	}
}

// hostIn returns a host that a certificate is valid for, preferring the requested one.
func hostIn(cert *x509.Certificate, requested string) string {
	names := append([]string{requested, cert.Subject.CommonName}, cert.DNSNames...)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	for _, name := range names {
		if cert.VerifyHostname(name) == nil {
			return strings.Replace(name, "*", "HOST", 1)
		}
	}
	return cert.Subject.CommonName // an old certificate without alternative names
}

// port returns a listener's port.
func port(l *config.Listener) string {
	_, port, _ := net.SplitHostPort(l.Address) // Validate has checked it
	return port
}

// webSocketURL returns the URL that web pages connect to, or "" if there is no such listener.
func (e *endpoints) webSocketURL() string {
	if e.wss == nil {
		return ""
	}
	return "wss://" + net.JoinHostPort(e.host, port(e.wss)) + e.wss.Path
}

// shellQuote quotes a string so that a shell reads it as one word.
func shellQuote(text string) string {
	if strings.Contains(text, " ") {
		return strconv.Quote(text)
	}
	return text
}

// missing describes what remote clients may need and the configuration lacks.
func (e *endpoints) missing(wantDatabase, wantDashboard bool) string {
	var b strings.Builder
	lack := func(what, where, lines string) {
		fmt.Fprintf(&b, "\nIt has no %s. Add this under %s:\n\n%s\n", what, where, lines)
	}
	certificate := fmt.Sprintf("tls: {cert_file: %s, key_file: %s}}   # generate with: linnet certs --dir %s --host %s",
		config.Quote(e.dir+"/server.pem"), config.Quote(e.dir+"/server.key"), shellQuote(e.dir), e.host)
	if wantDatabase && !e.cfg.Access.UserDatabase {
		lack("user database", "access", "  user_database: true   # with a password file, run linnet users convert instead")
	} else if !e.cfg.DefinesUsers() {
		lack("users", "access", "  password_file: "+config.Quote(e.users)+"   # linnet passwd add "+shellQuote(e.users)+" NAME")
	}
	if !e.cfg.ListenerRequested("") {
		var defaults []string
		for _, l := range e.cfg.Listeners {
			defaults = append(defaults, fmt.Sprintf("  - {protocol: %s, address: %q}", l.Protocol, l.Address))
		}
		lack("listeners, so it uses the default ones, which no longer apply once you add any", "listeners to keep them", strings.Join(defaults, "\n"))
	}
	if e.tls == nil {
		lack("TLS", "listeners", `  - {protocol: tls, address: ":8883", `+certificate)
	}
	if e.wss == nil {
		lack("secure WebSocket listener for browsers", "listeners", `  - {protocol: wss, address: ":8084", `+certificate)
	}
	if admin := e.cfg.Admin.Listener(); wantDashboard && !admin.Secure() {
		lack("dashboard for other hosts", "the top level", `admin: {address: ":8081", `+certificate)
	}
	return cli.AsStarted(b.String())
}

// startCommand returns the command that starts a broker with a configuration file.
func startCommand(file string) string {
	switch {
	case config.InImage():
		return "docker run -d -p 8883:8883 -p 8084:8084 -v VOLUME:/data -e " + config.FileVariable + "=" + file + " IMAGE"
	case !strings.EqualFold(filepath.FromSlash(file), config.ServiceFile()):
		return "linnet -c " + file
	case runtime.GOOS == "windows":
		return "Restart-Service linnet"
	}
	if _, err := os.Stat("/run/systemd/system"); err != nil { // the same test as sd_booted(3)
		return "linnet -c " + file
	}
	return "systemctl restart linnet"
}

// nextSteps returns instructions for what to do next.
func (e *endpoints) nextSteps(user, password string) string {
	var b strings.Builder
	b.WriteString("\nStart the broker:\n\n  " + startCommand(e.file) + "\n")
	b.WriteString(e.acmeSteps())
	if e.tls != nil {
		trust := " --tls"
		if e.caFile != "" {
			trust = " --cafile " + e.caFile
		}
		to := fmt.Sprintf(" -h %s -p %s%s -u %s -P %s", e.host, port(e.tls), trust, shellQuote(user), password)
		fmt.Fprintf(&b, "\nTry it in two other terminals, on this host or another:\n\n  linnet sub%s -t 'hello/#' -v\n  linnet pub%s -t hello/world -m hi\n", to, to)
		fmt.Fprintf(&b, "\nFrom a phone app: server %s, port %s, TLS on, user %s, password %s.\n", e.host, port(e.tls), user, password)
	}
	if e.wss != nil {
		fmt.Fprintf(&b, "From a browser: connect to %s", e.webSocketURL())
		if exists(e.testPage) {
			b.WriteString(", or open the test page " + e.testPage)
		}
		b.WriteString(".\n")
	}
	if e.caFile != "" {
		fmt.Fprintf(&b, "First import %s as a trusted certificate authority (CA) on the phone and in the browser.\n", e.caFile)
	}
	if dir, made := strings.CutSuffix(e.caFile, "ca.pem"); made && exists(dir+"ca.key") {
		victim := "any website"
		if ca := pemfile.Certificates(e.caFile); len(ca) > 0 && len(ca[0].PermittedDNSDomains) > 0 {
			victim = "this host"
		}
		fmt.Fprintf(&b, "\nMove %sca.key off this host: anyone who obtains it can impersonate %s to devices that\ntrust %s. It is needed only to "+
			"issue more certificates with linnet certs.\n", dir, victim, e.caFile)
	}
	if e.issuer != "" {
		fmt.Fprintf(&b, "Replace %s with the certificate of %s, the CA that signed yours.\n", e.caFile, e.issuer)
	}
	if e.cfg.Access.UserDatabase {
		b.WriteString("\nTo add a read-only user while the broker is running, use the dashboard's MQTT users page, or:\n\n  linnet users add NAME --read-only --subscribe '#'\n")
	} else if e.cfg.Access.PasswordFile != "" {
		fmt.Fprintf(&b, "\nTo add a read-only user, even while the broker is running:\n\n  linnet passwd add %s NAME --read-only\n", e.cfg.Access.PasswordFile)
	}
	return cli.AsStarted(b.String())
}
