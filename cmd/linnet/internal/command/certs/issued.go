package certs

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// The CA keeps its records in a subdirectory: SERIAL.pem for each client certificate, and SERIAL.revoked with the
// time of its revocation. Files are only added, so concurrent commands need no lock, and the revocation list can
// always be rebuilt.
const (
	recordsDir    = "issued"
	revokedSuffix = ".revoked"
)

// kindOf returns what a certificate was issued for.
func kindOf(c *x509.Certificate) string {
	server := slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	switch {
	case slices.Contains(c.DNSNames, cluster.EdgeDNSName):
		return "edge"
	case server && slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth):
		return "node"
	case server:
		return "server"
	}
	return "client"
}

func writeRecord(dir, name string, content []byte) error {
	if err := os.MkdirAll(filepath.Join(dir, recordsDir), 0o700); err != nil {
		return err
	}
	return wholefile.Replace(filepath.Join(dir, recordsDir, name), content, wholefile.Own)
}

// recordIssued keeps a copy of a certificate, so that it can be revoked after its file has gone to the device.
func recordIssued(dir string, serial *big.Int, der []byte) error {
	return writeRecord(dir, authority.SerialText(serial)+".pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func recordRevoked(dir string, serial *big.Int, at time.Time) error {
	return writeRecord(dir, authority.SerialText(serial)+revokedSuffix, []byte(at.UTC().Format(time.RFC3339)+"\n"))
}

// filesWithSuffix returns paths in a directory, which need not exist.
func filesWithSuffix(dir, suffix string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) && !strings.HasPrefix(e.Name(), ".") {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

// readIssued returns the certificates of a CA that are in its records or in its directory, sorted by name.
func readIssued(dir string, ca *x509.Certificate) ([]*x509.Certificate, error) {
	files, err := filesWithSuffix(dir, ".pem")
	records, recordsErr := filesWithSuffix(filepath.Join(dir, recordsDir), ".pem")
	if err := errors.Join(err, recordsErr); err != nil {
		return nil, err
	}
	var found []*x509.Certificate
	for _, path := range files {
		found = append(found, pemfile.Certificates(path)...)
	}
	for _, path := range records {
		some := pemfile.Certificates(path)
		if len(some) == 0 {
			return nil, fmt.Errorf("%s is unreadable or damaged; check its permissions, or restore it from a backup", path)
		}
		found = append(found, some...)
	}
	bySerial := map[string]*x509.Certificate{}
	for _, c := range found {
		if !c.IsCA && bytes.Equal(c.RawIssuer, ca.RawSubject) && bytes.Equal(c.AuthorityKeyId, ca.SubjectKeyId) {
			bySerial[authority.SerialText(c.SerialNumber)] = c
		}
	}
	return slices.SortedFunc(maps.Values(bySerial), func(a, b *x509.Certificate) int {
		return cmp.Or(cmp.Compare(a.Subject.CommonName, b.Subject.CommonName), a.NotBefore.Compare(b.NotBefore), a.SerialNumber.Cmp(b.SerialNumber))
	}), nil
}

// readRevoked returns the recorded revocations, by authority.SerialText.
func readRevoked(dir string) (map[string]x509.RevocationListEntry, error) {
	paths, err := filesWithSuffix(filepath.Join(dir, recordsDir), revokedSuffix)
	if err != nil {
		return nil, err
	}
	all := map[string]x509.RevocationListEntry{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		serial, ok := new(big.Int).SetString(strings.TrimSuffix(filepath.Base(path), revokedSuffix), 16)
		at, err := time.Parse(time.RFC3339, strings.TrimSpace(string(text)))
		if !ok || err != nil {
			return nil, fmt.Errorf("%s is damaged; it must be named after a serial number, and contain a time such as 2026-01-31T12:00:00Z", path)
		}
		all[authority.SerialText(serial)] = x509.RevocationListEntry{SerialNumber: serial, RevocationTime: at}
	}
	return all, nil
}
