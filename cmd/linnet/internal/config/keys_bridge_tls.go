package config

// BridgeTLS says how a bridge verifies the other side, and identifies itself to it.
type BridgeTLS struct {
	CAFile, CertFile, KeyFile string
	Verify                    string // host, authority or none
	ALPN                      string
	MinimumVersion            string
}

func (t *BridgeTLS) keys() Keys {
	return Keys{
		{"ca_file", reload, File(&t.CAFile, ""), "CA certificates used to verify the server: a PEM file, or a directory prepared with openssl rehash. Default: the system's CAs."},
		{"cert_file", reload, File(&t.CertFile, ""), "Client certificate for mTLS, including its chain."},
		{"key_file", reload, File(&t.KeyFile, ""), "Private key for the client certificate."},
		{
			"verify", reload, Choice(&t.Verify, "host", "host", "authority", "none"),
			"How the server certificate is verified. host: verify the CA and the host name. authority: verify the CA only. none: do not verify, which allows a " +
				"man-in-the-middle to read and modify all traffic.",
		},
		{"alpn", reload, AnyText(&t.ALPN, "", "a string"), "ALPN protocol name to request, for servers that offer several protocols on one port."},
		{"minimum_version", reload, Choice(&t.MinimumVersion, "1.2", "1.2", "1.3"), "Minimum TLS version."},
	}
}

// BridgeEncryption configures TLS for connections where it is optional.
type BridgeEncryption struct {
	Encrypted bool
	TLS       BridgeTLS
}

func (e *BridgeEncryption) keys() Keys {
	return Keys{
		{"encrypted", reload, Boolean(&e.Encrypted, false), "Connect with TLS."},
		{"tls", reload, Group(e.TLS.keys()), "TLS settings, used if encrypted is true."},
	}
}

func (e *BridgeEncryption) validate(v *validation, path string) {
	if !e.Encrypted && !isDefault(Group(e.TLS.keys())) {
		v.add(path+".tls", "has no effect unless encrypted is true")
	}
}
