// Package tlsconf builds the tls.Config of a listener from files: certificates selected by SNI, CAs for
// client certificates (mTLS), and certificate revocation lists. Changed files apply to new connections
// without a restart; if they are invalid, the previous ones stay in effect. It is independent of the protocol
// inside TLS.
//
// The minimum version is TLS 1.2. Of its cipher suites, only those with forward secrecy and authenticated
// encryption are offered. TLS 1.3 uses Go's defaults.
package tlsconf
