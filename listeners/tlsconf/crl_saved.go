package tlsconf

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// previousCRLs returns the lists in effect or, at the start, the saved ones.
func (s *Source) previousCRLs(authorities []*x509.Certificate) revocations {
	if before := s.current.Load(); before != nil && before.crls != nil {
		return before.crls
	}
	if s.o.SavedCRLFile == "" {
		return nil
	}
	text, err := os.ReadFile(s.o.SavedCRLFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("cannot read the saved revocation lists; an outdated list will not be detected", "err", err)
	}
	all := revocations{}
	for _, der := range pemfile.DER(text, "X509 CRL") {
		if l, err := parseCRL(der); err == nil {
			_ = l.findSigner(authorities) // without a signer, the list applies only after isFromIssuerOf has verified it
			issuer := string(l.signed.RawIssuer)
			all[issuer] = append(all[issuer], l)
		}
	}
	return all
}

// saveCRLs writes the lists to Options.SavedCRLFile if they have changed.
func (s *Source) saveCRLs(r revocations) {
	if s.o.SavedCRLFile == "" {
		return
	}
	var text []byte
	for _, issuer := range slices.Sorted(maps.Keys(r)) {
		for _, l := range r[issuer] {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: l.der})...)
		}
	}
	if saved, err := os.ReadFile(s.o.SavedCRLFile); err == nil && bytes.Equal(saved, text) {
		return
	}
	if err := wholefile.Replace(s.o.SavedCRLFile, text, wholefile.Own); err != nil {
		s.log.Warn("cannot save the revocation lists; an outdated list will not be detected after a restart", "err", err)
	}
}
