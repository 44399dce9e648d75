package migrate

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// hmq imports an hmq configuration file, and makes the broker behave like hmq.
func (im *importer) hmq(text []byte) error {
	h, err := im.hmqSettings(text)
	if err != nil {
		return err
	}
	im.Config.Access.Anonymous = config.Everybody
	im.note("access.anonymous", "hmq does not require passwords. Linnet's default is loopback, which allows only clients on localhost.")
	if h.wantsACL() {
		im.warnAt("access.acl_file", "Unlike in hmq, an ACL rule applies only to its own direction, %%c and %%u stand for the client ID and username in all "+
			"rule types, and a filter does not match deeper topics than it specifies. Usernames are not authenticated unless access.password_file is set.")
	}
	im.Config.Notices.Enabled = true
	if h.workers > 0 {
		im.skipMinor("workerNum: %d. Linnet does not use a worker pool.", h.workers)
	}
	for i := range im.Config.Listeners {
		l, path := &im.Config.Listeners[i], config.Element("listeners", i)
		if l.Protocol == config.WebSockets && l.TLS.VerifyClient != "" {
			im.warnAt(path+".tls", "hmq does not request certificates from WebSocket clients. For the same behavior, remove verify_client and client_ca_file.")
		}
		if l.IsWebSocket() && h.host != "" && h.host != config.DefaultHost {
			im.note(path+".address", "hmq ignores host for WebSocket and listens on all interfaces.")
		}
		if l.IsWebSocket() {
			l.Origins = []string{"*"}
			im.note(path+".origins", "hmq allows WebSocket connections from any origin. Consider listing only the origins of your own web pages.")
		}
	}
	im.hmqOtherSettings(h)
	return nil
}

// hmqDirect reads an hmq file for a broker that runs directly from it. Whatever the file does not set keeps
// Linnet's default, including who may connect.
func (im *importer) hmqDirect(text []byte) error {
	h, err := im.hmqSettings(text)
	if err == nil {
		im.hmqOtherSettings(h)
	}
	return err
}

// hmqSettings parses an hmq file, and imports its listeners and ACL. As in hmq, a port that the file does not
// name is disabled, but if it names none, the default listeners stay. If the ACL file is enabled, it alone
// decides for every client, as in hmq. Otherwise the setting for anonymous clients is unchanged.
func (im *importer) hmqSettings(text []byte) (*hmqFile, error) {
	h, err := parseHMQ(im.File, text)
	if err != nil {
		return nil, err
	}
	if h.wantsACL() {
		im.Config.Access.ACLFile, im.Config.Access.Anonymous = cmp.Or(h.aclConf, "conf/acl.conf"), config.Everybody
	}
	if err := h.apply(im.Config); err != nil {
		return nil, fmt.Errorf("%s: %w", im.File, err)
	}
	im.Config.CompleteListeners()
	return &h, nil
}

// wantsACL reports whether the file enables the ACL.
func (h *hmqFile) wantsACL() bool { return h.acl != nil && *h.acl || h.acl == nil && h.aclConf != "" }

// hmqOtherSettings imports the settings other than listeners, or reports that they are not imported.
func (im *importer) hmqOtherSettings(h *hmqFile) {
	if h.httpPort != "" {
		im.Config.Admin.Address = net.JoinHostPort(config.DefaultHost, h.httpPort)
		im.openAdmin("httpPort")
	}
	if strings.EqualFold(strings.TrimSpace(h.debug), "debug") {
		im.Config.Log.Level = "debug"
	}
	if h.pipe != "" {
		im.skipMinor("windowsPipeName: named pipes are not supported.")
	}
	switch {
	case h.router != "":
		im.skipImportant("router %s: this broker starts as a single node, so messages do not reach the clients of other nodes. Use cluster.address and "+
			"cluster.machines to form a cluster without a router; see docs/scale/cluster.md.", h.router)
	case h.cluster:
		im.skipMinor("cluster: this broker starts as a single node. Use cluster.address instead of host and port; see docs/scale/cluster.md.")
	}
	if h.bridging == "kafka" || h.bridging == "csvlog" {
		im.skipImportant("plugins.bridge %s: no messages are forwarded. Configure a bridge manually; see docs/guides/bridges.md.", h.bridging)
	}
	switch h.authPlugin {
	case "authhttp":
		im.closeAllListeners(restriction("plugins.auth authhttp", "access.http"))
	case "authfile":
		im.closeAllListeners(restriction("plugins.auth authfile", "access.password_file"))
	}
}

// apply applies the settings to c.
func (h *hmqFile) apply(c *config.Config) error {
	if h.workers > 0 {
		c.Workers = h.workers
	}
	needsTLS := h.tlsPort != "" || h.wsPort != "" && h.wsTLS
	if needsTLS && (h.certificates.CertFile == "" || h.certificates.KeyFile == "") {
		return fmt.Errorf("tlsPort and wsTLS require tlsInfo with certFile and keyFile")
	}
	if needsTLS && h.certificates.VerifyClient != "" && h.certificates.CAFile == "" {
		return fmt.Errorf("tlsInfo.verify requires tlsInfo.caFile, the CA certificates for verifying clients")
	}
	host := cmp.Or(h.host, config.DefaultHost)
	if h.port == "" && h.wsPort == "" && h.tlsPort == "" && h.unixPath == "" {
		c.SetHost(h.host)
		return nil
	}
	c.Listeners = nil
	if h.port != "" {
		c.Put(config.NewListener("mqtt", config.TCP, net.JoinHostPort(host, h.port)))
	} else if h.unixPath != "" { // hmq has one or the other
		c.Put(config.NewListener("unix", config.Unix, h.unixPath))
	}
	if h.tlsPort != "" {
		c.Put(config.NewListener("mqtts", config.TLS, net.JoinHostPort(cmp.Or(h.tlsHost, config.DefaultHost), h.tlsPort))).TLS = h.usedCertificates()
	}
	if h.wsPort != "" {
		ws := c.Put(config.NewListener("websocket", config.WebSocket, net.JoinHostPort(host, h.wsPort)))
		ws.Path = cmp.Or(h.wsPath, config.DefaultWSPath)
		if h.wsTLS {
			ws.Protocol, ws.TLS = config.WebSockets, h.usedCertificates()
		}
	}
	return nil
}

// usedCertificates returns the certificate settings that hmq actually uses.
func (h *hmqFile) usedCertificates() config.Certificates {
	certificates := h.certificates
	certificates.MinimumVersion = "1.2"
	if certificates.VerifyClient == "" {
		certificates.CAFile = "" // only with verify
	}
	return certificates
}
