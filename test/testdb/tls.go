package testdb

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"

	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// encrypt gives the server a TLS port and a self-signed certificate.
func (s *Server) encrypt() error {
	certificate, key := testcert.Local().Write(s.dir, "tls")
	err := errors.Join(chownForServer(certificate), chownForServer(key))
	if err != nil {
		return err
	}
	s.port, _, err = testport.Reserve() // servers are shared, and last as long as the process
	return err
}

// Certificate returns the path of the server's certificate, which also serves as CA and client certificate.
func (s *Server) Certificate() string { return filepath.Join(s.dir, "tls.pem") }

// Key returns the path of the certificate's private key.
func (s *Server) Key() string { return filepath.Join(s.dir, "tls.key") }

// EncryptedURL returns the server's TLS address. For PostgreSQL and MySQL, it includes the certificate files.
func (s *Server) EncryptedURL() string {
	certificate, key := url.QueryEscape(s.Certificate()), url.QueryEscape(s.Key())
	switch s.Name {
	case "postgresql":
		return fmt.Sprintf("postgres://mqtt@127.0.0.1:%d/postgres?sslmode=verify-full&sslrootcert=%s&sslcert=%s&sslkey=%s", s.port, certificate, certificate, key)
	case "mysql":
		return fmt.Sprintf("mysql://mqtt@127.0.0.1:%d/mqtt?tls=true&ca=%s&cert=%s&key=%s", s.port, certificate, certificate, key)
	}
	return fmt.Sprintf("rediss://127.0.0.1:%d", s.port)
}
