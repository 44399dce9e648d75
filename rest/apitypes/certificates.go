package apitypes

import "time"

// DeviceCertificate is a certificate from the broker's CA that has not been revoked.
type DeviceCertificate struct {
	Username string    `json:"username"`
	Tenant   string    `json:"tenant,omitempty"`
	Serial   string    `json:"serial" doc:"In hexadecimal."`
	Issued   time.Time `json:"issued"`
	Expires  time.Time `json:"expires"`
	LastUsed time.Time `json:"last_used,omitzero" doc:"The time of the user's last login with a certificate, if it was with this one."`
	Replaced bool      `json:"replaced,omitempty" doc:"Whether that login was with a certificate that expires later."`
}

// The reasons of a RefusedCertificate.
const (
	RefusedUnknown     = "unknown"
	RefusedRevoked     = "revoked"
	RefusedUserDeleted = "user_deleted"
	RefusedExpired     = "expired"
	RefusedNotYetValid = "not_yet_valid"
)

// RefusedCertificate is a certificate from the broker's CA with which a device has tried in vain to log in.
type RefusedCertificate struct {
	DeviceCertificate
	Reason      string    `json:"reason" doc:"unknown (the broker has no record of it, as after a restore), revoked, user_deleted, expired or not_yet_valid."`
	LastRefused time.Time `json:"last_refused"`
	Remote      string    `json:"remote" doc:"The address of the last attempt."`
}

// RefusedCertificateList is a page of refused certificates.
type RefusedCertificateList struct {
	Certificates []RefusedCertificate `json:"certificates" nullable:"false"`
	Next         string               `json:"next,omitempty" doc:"The cursor of the next page."`
}

// ReadmitRequest makes an unexpired certificate from the broker's CA valid again.
type ReadmitRequest struct {
	Username    string `json:"username" minLength:"1" maxLength:"1024" doc:"The name in the certificate."`
	Certificate string `json:"certificate,omitempty" maxLength:"65536" doc:"In PEM. Set either this or serial."`
	Serial      string `json:"serial,omitempty" maxLength:"100" doc:"The hexadecimal serial number of a certificate that the broker has revoked or refused."`
	DryRun      bool   `json:"dry_run,omitempty" doc:"Only check the certificate. The user need not exist yet."`
}

// DeviceCertificateList is a page of certificates, or those that a request has revoked.
type DeviceCertificateList struct {
	Certificates []DeviceCertificate `json:"certificates" nullable:"false"`
	Next         string              `json:"next,omitempty" doc:"The cursor of the next page."`
}

// CertificateRequest asks the broker's CA for a certificate.
type CertificateRequest struct {
	Username string `json:"username" minLength:"1" doc:"A user of the user database, with at most 64 characters."`
	CSR      string `json:"csr,omitempty" maxLength:"65536" doc:"A certificate signing request in PEM, of which only the key is used. Without one, the broker generates a key."`
	RSA      bool   `json:"rsa,omitempty" doc:"Generate a key for RSA with 2048 bits, instead of ECDSA P-256."`
	Days     int    `json:"days,omitempty" minimum:"1" maximum:"36500" doc:"Default: until the CA expires."`
}

// IssuedCertificate is a new certificate with the files that its device needs, in PEM.
type IssuedCertificate struct {
	DeviceCertificate
	Certificate   string `json:"certificate"`
	PrivateKey    string `json:"private_key,omitempty" doc:"Only if the broker has generated it. It is not kept."`
	CACertificate string `json:"ca_certificate"`
}

// BrokerCA is the public part of the broker's CA.
type BrokerCA struct {
	Name        string    `json:"name"`
	Certificate string    `json:"certificate" doc:"In PEM."`
	Expires     time.Time `json:"expires"`
}

// CertificateCheck lists the listeners that complete a TLS handshake with a client certificate.
type CertificateCheck struct {
	Listeners []AcceptingListener `json:"listeners" nullable:"false"`
}

// AcceptingListener is an entry of CertificateCheck.
type AcceptingListener struct {
	ID      string `json:"id"`
	CRLFile string `json:"crl_file,omitempty" doc:"The value of tls.crl_file."`
}
