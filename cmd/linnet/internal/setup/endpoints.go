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

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// endpoints describes how clients can connect to the configured broker.
type endpoints struct {
	cfg        *config.Config
	file, try  string           // the configuration, and the page that connects
	users, dir string           // where to make users and certificates
	tls, pages *config.Listener // nil without one
	host       string           // that clients use: the requested one if the certificate is valid for it
	caFile     string           // the file that clients need to trust the certificate, "" if systems do
	issuer     string           // whose certificate that must be, "" if it is there
}

func (s *setup) endpoints(cfg *config.Config) *endpoints {
	d := &endpoints{
		cfg: cfg, file: s.path(configFile), try: s.path(pageFile), users: s.path(usersFile), dir: s.path(certsDir), host: localHostName(),
	}
	for i := range cfg.Listeners {
		switch l := &cfg.Listeners[i]; {
		case l.Protocol == config.TLS && d.tls == nil:
			d.tls = l
		case l.Protocol == config.WebSockets && d.pages == nil:
			d.pages = l
		}
	}
	for _, l := range []*config.Listener{d.pages, d.tls} {
		if l != nil {
			d.inspectCertificate(l.TLS.CertFile, s.host)
		}
	}
	return d
}

// inspectCertificate determines the host name in a certificate, and what clients need in order to trust it.
func (d *endpoints) inspectCertificate(file, asked string) {
	sent := pemfile.Certificates(file)
	if len(sent) == 0 {
		return
	}
	d.host = cmp.Or(hostIn(sent[0], asked), d.host)
	d.caFile, d.issuer = "", ""
	trusted := func(roots *x509.CertPool) bool {
		_, err := sent[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: pemfile.Pool(sent[1:])})
		return err == nil
	}
	beside := filepath.ToSlash(filepath.Join(filepath.Dir(file), "ca.pem"))
	switch {
	case trusted(nil):
	case trusted(pemfile.Pool(pemfile.Certificates(beside))):
		d.caFile = beside
	case bytes.Equal(sent[0].RawIssuer, sent[0].RawSubject):
		d.caFile = file
	default:
		d.caFile, d.issuer = "AUTHORITY.pem", sent[len(sent)-1].Issuer.String()
	}
}

// hostIn is a host that a certificate is valid for: the one asked for if it can be.
func hostIn(cert *x509.Certificate, asked string) string {
	names := append([]string{asked, cert.Subject.CommonName}, cert.DNSNames...)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	for _, name := range names {
		if cert.VerifyHostname(name) == nil {
			return strings.Replace(name, "*", "HOST", 1)
		}
	}
	return cert.Subject.CommonName // of an old certificate, which has no other name
}

// port returns a listener's port.
func port(l *config.Listener) string {
	_, port, _ := net.SplitHostPort(l.Address) // Validate has checked it
	return port
}

// page is the URL for web pages, "" without one.
func (d *endpoints) page() string {
	if d.pages == nil {
		return ""
	}
	return "wss://" + net.JoinHostPort(d.host, port(d.pages)) + d.pages.Path
}

// shellQuote quotes a string so that a shell reads it as one word.
func shellQuote(text string) string {
	if strings.Contains(text, " ") {
		return strconv.Quote(text)
	}
	return text
}

// missing says what others could need and the configuration does not have.
func (d *endpoints) missing() string {
	var b strings.Builder
	lack := func(what, where, lines string) {
		fmt.Fprintf(&b, "\nIt has no %s. Add below %s:\n\n%s\n", what, where, lines)
	}
	certificate := fmt.Sprintf("tls: {cert_file: %s, key_file: %s}}   # linnet certs --dir %s --host %s makes them",
		config.Quote(d.dir+"/server.pem"), config.Quote(d.dir+"/server.key"), shellQuote(d.dir), d.host)
	if !d.cfg.KnowsUsers() {
		lack("users", "access", "  password_file: "+config.Quote(d.users)+"   # linnet passwd add "+shellQuote(d.users)+" NAME")
	}
	if !d.cfg.AskedFor("") {
		var defaults []string
		for _, l := range d.cfg.Listeners {
			defaults = append(defaults, fmt.Sprintf("  - {protocol: %s, address: %q}", l.Protocol, l.Address))
		}
		lack("listeners, so it has the default ones, which go when it gets others", "listeners, to keep them", strings.Join(defaults, "\n"))
	}
	if d.tls == nil {
		lack("TLS", "listeners", `  - {protocol: tls, address: ":8883", `+certificate)
	}
	if d.pages == nil {
		lack("secure WebSocket, for web pages", "listeners", `  - {protocol: wss, address: ":8084", `+certificate)
	}
	return cli.AsStarted(b.String())
}

// start is the command that runs a broker with a file.
func start(file string) string {
	switch {
	case !strings.EqualFold(filepath.FromSlash(file), config.ServiceFile()):
		return "linnet -c " + file
	case runtime.GOOS == "windows":
		return "Restart-Service linnet"
	}
	if _, err := os.Stat("/run/systemd/system"); err != nil { // as sd_booted(3) finds out
		return "linnet -c " + file
	}
	return "systemctl restart linnet"
}

// next says what to type next.
func (d *endpoints) next(user, password string) string {
	var b strings.Builder
	b.WriteString("\nStart the broker:\n\n  " + start(d.file) + "\n")
	if d.tls != nil {
		trust := " --tls"
		if d.caFile != "" {
			trust = " --cafile " + d.caFile
		}
		to := fmt.Sprintf(" -h %s -p %s%s -u %s -P %s", d.host, port(d.tls), trust, shellQuote(user), password)
		fmt.Fprintf(&b, "\nTry it in two other terminals, here or on other machines:\n\n  linnet sub%s -t 'hello/#' -v\n  linnet pub%s -t hello/world -m hi\n", to, to)
		fmt.Fprintf(&b, "\nAn app on a telephone: server %s, port %s, with TLS, user %s, password %s.\n", d.host, port(d.tls), user, password)
	}
	if d.pages != nil {
		fmt.Fprintf(&b, "A web page: connect to %s", d.page())
		if exists(d.try) {
			b.WriteString(", as " + d.try + " does; open it in a browser")
		}
		b.WriteString(".\n")
	}
	if d.caFile != "" {
		fmt.Fprintf(&b, "First import %s on the telephone and in the browser, as a certificate authority.\n", d.caFile)
	}
	if dir, made := strings.CutSuffix(d.caFile, "ca.pem"); made && exists(dir+"ca.key") {
		fmt.Fprintf(&b, "\nMove %sca.key off this machine: whoever gets it can pose as any web site to those who have\nimported %s. Only linnet certs needs it, to make more certificates.\n", dir, d.caFile)
	}
	if d.issuer != "" {
		fmt.Fprintf(&b, "%s stands for the certificate of %s, which signed yours.\n", d.caFile, d.issuer)
	}
	if d.cfg.Access.PasswordFile != "" {
		fmt.Fprintf(&b, "\nSomebody who may only read, also while the broker runs:\n\n  linnet passwd add %s NAME --read-only\n", d.cfg.Access.PasswordFile)
	}
	return cli.AsStarted(b.String())
}
