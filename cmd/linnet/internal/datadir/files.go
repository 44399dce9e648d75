package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/internal/loopback"
)

// The files of the directory, besides those of the store.
const (
	SecretFile       = "admin-secret" // the administrator's secret
	KeysFile         = "api-keys.json"
	TicketsFile      = "tls-ticket-keys"
	ACMEFile         = "acme.json"     // ACME accounts and certificates, with their keys
	ACMEPinsFile     = "acme-pins.pem" // the same certificates without keys, for CertificateFile
	AuditFile        = "audit.log"
	BansFile         = "bans.json"
	LedgerMarkerFile = "ledger-with-rules" // names the ledger that has, or had, ACL rules
	BackupDir        = "backups"           // of a running broker
	BackupIDFile     = "backup-id"         // identifies this broker's scheduled backups
	ClusterDir       = "cluster"           // this machine's part of a cluster

	URLFile         = "admin-url"         // where the management API of the running broker is
	CertificateFile = "admin-certificate" // holds the path of the API's certificate, so that commands can trust it
)

// Announce lets local commands find the management API that listens at an address, and returns its URL.
// certificate is the file of the certificate that it presents, "" without TLS.
func Announce(dir, address, certificate string) (url string, err error) {
	here, _ := loopback.DialAddress(address)
	if url = "http://" + here; certificate != "" {
		url = "https://" + here
	}
	if err := Forget(dir); err != nil {
		return url, err
	}
	if certificate != "" {
		path, err := filepath.Abs(certificate)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, CertificateFile), []byte(path+"\n"), 0o600)
		}
		if err != nil {
			return url, err
		}
	}
	return url, os.WriteFile(filepath.Join(dir, URLFile), []byte(url+"\n"), 0o600)
}

// Forget removes what Announce wrote.
func Forget(dir string) error {
	return errors.Join(Remove(filepath.Join(dir, URLFile)), Remove(filepath.Join(dir, CertificateFile)))
}

// Remove removes a file that may be missing.
func Remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
