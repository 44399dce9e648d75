package pemfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Pair loads a certificate chain and its key. An error names the cause and the fix. An expired certificate is
// loaded: some clients accept it, and the others report the problem.
func Pair(certFile, keyFile string) (tls.Certificate, error) {
	chain, err := textfile.ReadUnchecked(certFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("load certificate: %w", err)
	}
	key, err := textfile.ReadUnchecked(keyFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("load private key: %w", err)
	}
	pair, err := PairIn(string(chain), string(key))
	if err != nil {
		err = textfile.About(fmt.Errorf("load certificate %s with key %s: %w", certFile, keyFile, err), certFile, keyFile)
	}
	return pair, err
}

// PairIn is like Pair, for text that is not in files.
func PairIn(chain, key string) (tls.Certificate, error) {
	keyText := textfile.Lines([]byte(key))
	pair, err := tls.X509KeyPair(textfile.Lines([]byte(chain)), keyText)
	if err != nil {
		err = diagnose([]byte(chain), keyText, err)
	}
	return pair, err
}

// diagnose returns a more helpful error than err if the problem is a common one.
func diagnose(chain, key []byte, err error) error {
	certificates, private := CertificatesIn(chain), blocksIn(key)
	switch {
	case len(certificates) == 0 && isDER(chain):
		return errors.New("the certificate is in DER format; convert it to PEM with openssl x509 -inform DER -in FILE -out cert.pem")
	case len(certificates) == 0 && len(CertificatesIn(key)) > 0:
		return errors.New("the two files are swapped: the certificate is in the key file")
	case len(certificates) == 0:
		return errors.New("the certificate file contains no PEM certificate, which starts with -----BEGIN CERTIFICATE-----")
	case len(private) == 0:
		return errors.New("the key file contains no PEM private key, which starts with -----BEGIN PRIVATE KEY-----")
	case isEncrypted(private):
		return errors.New("encrypted private keys are not supported; remove the passphrase with openssl pkey -in FILE -out plain.key")
	}
	for i, c := range certificates {
		if _, mismatch := tls.X509KeyPair(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}), key); mismatch == nil {
			return fmt.Errorf("the private key belongs to certificate %d in the file, %s; put that certificate first, followed by the CA certificates", i+1, c.Subject)
		}
	}
	if strings.Contains(err.Error(), "does not match") { // crypto/tls has no error of its own for it
		return fmt.Errorf("the private key does not match the certificate for %s; use the key that the certificate was created with", certificates[0].Subject)
	}
	return err
}

// isEncrypted recognizes the forms of RFC 7468, section 11, and RFC 1421, section 4.6.1.1.
func isEncrypted(key []*pem.Block) bool {
	for _, b := range key {
		if b.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(b.Headers["Proc-Type"], "ENCRYPTED") {
			return true
		}
	}
	return false
}

func isDER(text []byte) bool {
	_, err := x509.ParseCertificate(text)
	return err == nil
}

// Only returns the private keys in PEM text, or else its certificates. A file can have both, and only the keys are secret.
func Only(text []byte, keys bool) string {
	var selected []byte
	for _, b := range blocksIn(text) {
		if keys && strings.HasSuffix(b.Type, "PRIVATE KEY") || !keys && b.Type == "CERTIFICATE" {
			selected = append(selected, pem.EncodeToMemory(b)...)
		}
	}
	return string(selected)
}

// maxChainLength is how many certificates a server sends at most.
const maxChainLength = 10

// CompleteChain appends the intermediates up to the root CA, but not the root itself: a client that lacks it
// would not trust it anyway.
func CompleteChain(pair *tls.Certificate, intermediates []*x509.Certificate) {
	last, err := x509.ParseCertificate(pair.Certificate[len(pair.Certificate)-1])
	for err == nil && len(pair.Certificate) < maxChainLength {
		i := slices.IndexFunc(intermediates, func(c *x509.Certificate) bool {
			return !bytes.Equal(c.RawSubject, c.RawIssuer) && !c.Equal(last) && last.CheckSignatureFrom(c) == nil
		})
		if i < 0 {
			return
		}
		last = intermediates[i]
		pair.Certificate = append(pair.Certificate, last.Raw)
	}
}
