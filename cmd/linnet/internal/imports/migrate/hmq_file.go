package migrate

import (
	"encoding/json"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// hmqKeys are the keys of hmq's configuration file that are understood.
var hmqKeys = []string{
	"workerNum", "port", "host", "wsPort", "wsPath", "wsTLS", "tlsPort", "tlsHost", "tlsInfo", "acl", "aclConf",
	"httpPort", "debug", "unixFilePath", "windowsPipeName", "cluster", "router", "plugins",
}

var hmqPluginKeys = []string{"auth", "bridge"}

var hmqTLSKeys = []string{"verify", "caFile", "certFile", "keyFile"}

// hmqFile is a parsed hmq configuration file. Disabled ports are empty.
type hmqFile struct {
	workers      int
	port, host   string
	wsPort       string
	wsPath       string
	wsTLS        bool
	tlsPort      string
	tlsHost      string
	certificates config.Certificates
	acl          *bool
	aclConf      string

	httpPort, debug      string
	unixPath, pipe       string
	cluster              bool
	router               string
	authPlugin, bridging string
}

// parseHMQ reads the text of an hmq file, in JSON. It is strict: an unknown key, a duplicate key and a value
// of the wrong type are errors that name file, line and key.
func parseHMQ(name string, text []byte) (h hmqFile, err error) {
	f := &jsonFile{name: name, text: text}
	members, err := f.object(0, f.text, "", hmqKeys)
	if err != nil {
		return h, err
	}
	for i := range members {
		if err := h.set(&members[i]); err != nil {
			return h, err
		}
	}
	return h, nil
}

// set imports one key of the file.
func (h *hmqFile) set(m *jsonMember) (err error) {
	switch m.key {
	case "workerNum":
		if json.Unmarshal(m.value, &h.workers) != nil || h.workers < 0 || string(m.value) == "null" {
			return m.typeError("a number of workers")
		}
	case "port":
		h.port, err = m.port()
	case "host":
		h.host, err = m.text()
	case "wsPort":
		h.wsPort, err = m.port()
	case "wsPath":
		if h.wsPath, err = m.text(); err == nil && h.wsPath != "" && config.ValidPath(h.wsPath) != nil {
			err = m.typeError(`a path such as "/ws"`)
		}
	case "wsTLS":
		h.wsTLS, err = m.bool()
	case "tlsPort":
		h.tlsPort, err = m.port()
	case "tlsHost":
		h.tlsHost, err = m.text()
	case "tlsInfo":
		return h.setTLS(m)
	case "acl":
		var on bool
		on, err = m.bool()
		h.acl = &on
	case "aclConf":
		h.aclConf, err = m.text()
	case "httpPort":
		h.httpPort, err = m.port()
	case "debug":
		h.debug, err = m.text()
	case "unixFilePath":
		h.unixPath, err = m.text()
	case "windowsPipeName":
		h.pipe, err = m.text()
	case "cluster":
		h.cluster = true
	case "router":
		h.router, err = m.text()
	case "plugins":
		return h.setPlugins(m)
	}
	return err
}

func (h *hmqFile) setPlugins(m *jsonMember) error {
	members, err := m.file.object(m.end-int64(len(m.value)), m.value, "plugins.", hmqPluginKeys)
	for i := range members {
		to := &h.authPlugin
		if members[i].key == "bridge" {
			to = &h.bridging
		}
		if *to, err = members[i].text(); err != nil {
			return err
		}
	}
	return err
}

func (h *hmqFile) setTLS(m *jsonMember) error {
	members, err := m.file.object(m.end-int64(len(m.value)), m.value, "tlsInfo.", hmqTLSKeys)
	if err != nil {
		return err
	}
	for i := range members {
		switch m := &members[i]; m.key {
		case "verify":
			var verify bool
			if verify, err = m.bool(); verify {
				h.certificates.VerifyClient = config.Required
			}
		case "caFile":
			h.certificates.CAFile, err = m.text()
		case "certFile":
			h.certificates.CertFile, err = m.text()
		case "keyFile":
			h.certificates.KeyFile, err = m.text()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
