package tlsconf

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// Pair names the files of a certificate chain and its key, in PEM.
type Pair struct{ CertFile, KeyFile string }

// ClientAuth says whether clients present a certificate.
type ClientAuth int

const (
	// NoClientCert does not ask for one.
	NoClientCert ClientAuth = iota
	// OptionalClientCert asks, and verifies what is presented.
	OptionalClientCert
	// RequireClientCert refuses clients without a valid one.
	RequireClientCert
)

// Options say where the files are. Certificates or GetCertificate is required.
type Options struct {
	// Certificates are selected by SNI. The first is used if the client sends no server name, or none
	// matches.
	Certificates []Pair
	// GetCertificate supplies a certificate that is not in a file, such as one from an ACME client. If set, it
	// is called for each handshake whose server name, if any, matches none of Certificates.
	GetCertificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// ChainFile holds intermediate certificates (PEM) between the server's certificates and their CA, to
	// supply any that a CertFile lacks. It may hold others too.
	ChainFile string

	// ClientAuth requests client certificates, which must be signed by a CA in ClientCAFile (PEM).
	// ClientCAFile may also be a directory of such files, named as by "openssl rehash".
	ClientAuth   ClientAuth
	ClientCAFile string
	// CADirectory is such a directory, whose certificates count as part of both ChainFile and ClientCAFile.
	CADirectory string

	// CRLFile holds revocation lists, one or more in PEM or one in DER, each signed by a CA in ClientCAFile.
	// With it a client is refused if its certificate is revoked, or if its issuer has no list or an outdated
	// one, since its status is then unknown.
	CRLFile string
	// IntermediateCRLs also allows lists from CAs that are not in ClientCAFile. Such a list applies once a
	// client presents the intermediate CA that signed it.
	IntermediateCRLs bool
	// Previous, if not nil, is the Source that this one replaces. Its lists stay in effect if CRLFile has older ones.
	// Unless one of them has expired, New returns an error for an expired list.
	Previous *Source
	// SavedCRLFile, if not empty, is where the lists in effect are saved. Without Previous, they are read from it.
	SavedCRLFile string

	// MinVersion is tls.VersionTLS12 (the default) or tls.VersionTLS13.
	MinVersion uint16

	// OldDevices accepts TLS 1.0 and 1.1, CBC ciphers and RSA key exchange as well.
	OldDevices bool

	// ALPN are the protocol names offered, such as "mqtt". A client that offers
	// only others is refused, one that offers none is served. With "*" among them,
	// such a client is served without a negotiated name.
	ALPN []string

	// Tickets has the keys of session tickets. Without it they are in memory, and no client resumes
	// after a restart. With ClientAuth there are no tickets.
	Tickets *Tickets

	// Logger logs reloads. If nil, nothing is logged.
	Logger *slog.Logger

	// OnReload is called after changed files have taken effect, for example to run
	// Recheck on connected clients. It is called by whoever noticed the change,
	// such as a handshake, so it must not block.
	OnReload func()
}

// Source watches the files. It is safe for concurrent use.
type Source struct {
	o       Options
	log     *slog.Logger
	watch   *filewatch.Watcher
	current atomic.Pointer[loaded]
	mu      sync.Mutex // one reload at a time
}

// loaded is an immutable snapshot of the files.
type loaded struct {
	config      *tls.Config
	pairs       []tls.Certificate   // of Options.Certificates
	authorities []*x509.Certificate // CAs for client certificates
	crls        revocations         // nil without a CRLFile
	keepsCRL    bool                // see Source.KeepsPreviousCRL
}

// New reads the files. Its errors name the file and what is wrong with it.
func New(o Options) (*Source, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	s := &Source{o: o, log: o.Logger, watch: filewatch.New(0, o.files()...)}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if o.Previous != nil {
		s.current.Store(o.Previous.current.Load())
	}
	if err := s.load(); err != nil {
		return nil, err
	}
	s.o.Previous = nil
	s.logOutdated()
	return s, nil
}

// Outdated returns an error if a revocation list has expired. The clients that it covers are rejected until
// it is replaced.
func (s *Source) Outdated() error {
	return s.current.Load().crls.outdated(time.Now())
}

func (s *Source) logOutdated() {
	if err := s.Outdated(); err != nil {
		s.log.Error("revocation list expired; refusing clients", "err", err)
	}
}

func (o *Options) validate() error {
	switch {
	case len(o.Certificates) == 0 && o.GetCertificate == nil:
		return errors.New("TLS requires a certificate and its private key")
	case o.ClientAuth != NoClientCert && o.ClientCAFile == "":
		return errors.New("verifying client certificates requires a CA file")
	case o.ClientAuth == NoClientCert && (o.ClientCAFile != "" || o.CRLFile != ""):
		return errors.New("a client CA file or CRL file applies only when client certificates are requested")
	case o.OldDevices && o.MinVersion > tls.VersionTLS12:
		return errors.New("old devices do not support TLS 1.3; use TLS 1.2 as the minimum version")
	case !slices.Contains([]uint16{0, tls.VersionTLS12, tls.VersionTLS13}, o.MinVersion):
		return fmt.Errorf("unsupported minimum TLS version %s; use TLS 1.2 or TLS 1.3", tls.VersionName(o.MinVersion))
	}
	for _, p := range o.Certificates {
		if p.CertFile == "" || p.KeyFile == "" {
			return errors.New("TLS requires both a certificate file and a key file")
		}
	}
	return nil
}

// files are those that are watched.
func (o *Options) files() []string {
	var all []string
	for _, p := range o.Certificates {
		all = append(all, p.CertFile, p.KeyFile)
	}
	for _, f := range []string{o.ChainFile, o.ClientCAFile, o.CADirectory, o.CRLFile} {
		if f != "" {
			all = append(all, f)
		}
	}
	return all
}

// Config returns a configuration for a listener. Each handshake checks, at most
// once a second, whether a file has changed.
func (s *Source) Config() *tls.Config {
	c := s.current.Load().config.Clone()
	c.Certificates = nil
	c.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return s.certificate(s.fresh().pairs, hello)
	}
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) { return s.forClient(hello), nil }
	return c
}

const anyALPN = "*"

// forClient returns the current configuration, without ALPN if the client would be refused for its names although any is allowed.
func (s *Source) forClient(hello *tls.ClientHelloInfo) *tls.Config {
	c := s.fresh().config
	if !slices.Contains(s.o.ALPN, anyALPN) || len(hello.SupportedProtos) == 0 ||
		slices.ContainsFunc(hello.SupportedProtos, func(name string) bool { return slices.Contains(c.NextProtos, name) }) {
		return c
	}
	c = c.Clone()
	c.NextProtos = nil
	return c
}

// certificate selects the certificate for a handshake.
func (s *Source) certificate(pairs []tls.Certificate, hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if s.o.GetCertificate == nil {
		return pick(pairs, hello), nil
	}
	if i := slices.IndexFunc(pairs, func(c tls.Certificate) bool { return c.Leaf.VerifyHostname(hello.ServerName) == nil }); i >= 0 {
		return pick(pairs[i:], hello), nil
	}
	return s.o.GetCertificate(hello)
}

// pick returns the first certificate that the client supports, or else the first of all.
func pick(all []tls.Certificate, hello *tls.ClientHelloInfo) *tls.Certificate {
	for i := range all {
		if hello.SupportsCertificate(&all[i]) == nil {
			return &all[i]
		}
	}
	return &all[0]
}

// Reload reads the files now. After an error the old ones stay in effect.
func (s *Source) Reload() error {
	s.watch.CheckNow()
	err := s.load()
	s.watch.RecordResult(err)
	if err != nil {
		return err
	}
	s.reloaded()
	return nil
}

func (s *Source) reloaded() {
	s.logOutdated()
	if s.o.OnReload != nil {
		s.o.OnReload()
	}
}

// Look does the check that each handshake does: it reads the files if they have
// changed, at most once a second.
func (s *Source) Look() { s.fresh() }

// Expiry says how long a certificate of the server is valid.
type Expiry struct {
	File     string
	NotAfter time.Time
}

// Expiries returns the expiry times of the certificate files in effect.
func (s *Source) Expiries() []Expiry {
	var all []Expiry
	for i, c := range s.current.Load().pairs {
		all = append(all, Expiry{s.o.Certificates[i].CertFile, c.Leaf.NotAfter})
	}
	return all
}

// fresh returns the current state, after reloading the files if they have changed.
func (s *Source) fresh() *loaded {
	s.o.Tickets.rotate()
	if s.watch.Changed(time.Now()) {
		err := s.load()
		if s.watch.RecordResult(err) {
			s.log.Error("cannot load changed TLS files; keeping the previous files", "err", err)
		}
		if err == nil {
			s.log.Info("TLS files reloaded", "files", s.o.files())
			s.reloaded()
		}
	}
	return s.current.Load()
}

// load reads all files and puts them in effect, or none.
func (s *Source) load() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := &loaded{config: &tls.Config{
		MinVersion:   max(s.o.MinVersion, tls.VersionTLS12),
		CipherSuites: suites(),
		NextProtos:   slices.DeleteFunc(slices.Clone(s.o.ALPN), func(name string) bool { return name == anyALPN }),
	}}
	s.o.Tickets.install(next.config)
	if s.o.OldDevices {
		next.config.MinVersion, next.config.CipherSuites = tls.VersionTLS10, append(suites(), oldSuites()...) //nolint:gosec // the operator has chosen it
	}
	intermediates, err := pemfile.AuthoritiesInAll(s.o.ChainFile, s.o.CADirectory)
	if err != nil {
		return err
	}
	for _, p := range s.o.Certificates {
		pair, err := pemfile.Pair(p.CertFile, p.KeyFile)
		if err != nil {
			return err
		}
		pemfile.CompleteChain(&pair, intermediates)
		next.pairs = append(next.pairs, pair)
	}
	if s.o.GetCertificate == nil {
		next.config.Certificates = next.pairs
	} else {
		next.config.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) { return s.certificate(next.pairs, hello) }
	}
	if err := s.clientAuth(next); err != nil {
		return err
	}
	s.current.Store(next)
	return nil
}

// oldSuites are those of devices that know neither AEAD nor ECDHE.
func oldSuites() []uint16 {
	return []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256,
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA, tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
		tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_RSA_WITH_AES_128_CBC_SHA256, tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA,
	}
}

// suites are the cipher suites of TLS 1.2 with ECDHE and AEAD.
func suites() []uint16 {
	return []uint16{
		tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
		tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	}
}
