package outbound

import (
	"crypto/tls"
	"os"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/pemfile"
)

// renewable returns a GetClientCertificate that reads the files for each handshake, so that a renewal needs no reload.
// While they are unreadable or do not match, as in the middle of a renewal, it uses the last valid pair.
func renewable(first *tls.Certificate, certFile, keyFile string) func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	var lastValid atomic.Pointer[tls.Certificate]
	lastValid.Store(first)
	return func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if isRegularFile(certFile) && isRegularFile(keyFile) { // a pipe can be read only once
			if pair, err := pemfile.Pair(certFile, keyFile); err == nil {
				lastValid.Store(&pair)
			}
		}
		if pair := lastValid.Load(); request.SupportsCertificate(pair) == nil {
			return pair, nil
		}
		return new(tls.Certificate), nil // none, as crypto/tls does with Certificates
	}
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
