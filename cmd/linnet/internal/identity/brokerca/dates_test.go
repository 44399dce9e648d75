package brokerca

import (
	"bytes"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/clientcert"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// Logins compare clientcert.Issued with the dates of deletions, and with certificates_from.
func TestValidityDatesACertificate(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.runAt(t, firstDay, func() {
		s.addTenant("reused")
		s.addTenant("fresh")
		s.must("DELETE /tenants/reused", "", nil)
		<-time.After(time.Minute)
		s.addTenant("reused")
		for _, tt := range []struct {
			name, fields string
			isDated      bool
		}{
			{"p@fresh", `"tenant":"fresh"`, false},
			{"p@reused", `"tenant":"reused"`, true},
			{"recent", `"operator":true,"certificates_from":"2026-12-01T00:00:00Z"`, true},
		} {
			s.must("POST /user-database/import", `{"user":{"username":"`+tt.name+`",`+tt.fields+`}}`, nil)
			d := s.issue(tt.name, 0)
			date := clientcert.Issued(pemfile.CertificatesIn([]byte(d.Certificate))[0])
			if date.Equal(d.Issued) != tt.isDated || !s.admits(d) {
				t.Errorf("%s is refused, or has the wrong date: %v", tt.name, date)
			}
		}
	})
}

func TestCertificateFromATenantRaisesTheFormat(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.runAt(t, firstDay, func() {
		tenantKey := s.addTenant("acme")
		s.must("POST /user-database/users", userJSON("pump", false), nil)
		for _, key := range []string{"", tenantKey} {
			s.apiKey = key
			s.issue("pump", 0)
			meta, err := s.server.Notebook("users").Get("m")
			if bytes.Contains(meta, []byte(`"format":4`)) != (key == tenantKey) {
				t.Errorf("by the tenant: %t; %s, %v", key == tenantKey, meta, err)
			}
		}
	})
}
