package apitypes

// ConfigListener is a listener of the configuration in effect.
type ConfigListener struct {
	ID          string            `json:"id"`
	Protocol    string            `json:"protocol"`
	Address     string            `json:"address" doc:"The address that it is bound to, or else the configured one."`
	Open        bool              `json:"open" doc:"False for a default listener whose address was in use."`
	Clients     int               `json:"clients" doc:"The number of connected clients."`
	Certificate string            `json:"certificate,omitempty" doc:"The setting that supplies the server certificate: internal_ca, acme, cert_pem or cert_file."`
	Hosts       []string          `json:"hosts,omitempty" nullable:"false" doc:"The names and addresses that the server certificate is valid for."`
	Anonymous   string            `json:"anonymous,omitempty" doc:"Who can connect without a username, as in access.anonymous. Omitted if the listener is not for MQTT clients."`
	Access      string            `json:"access,omitempty" doc:"Who may connect, in a few words for people. The wording may change."`
	Source      string            `json:"source" doc:"default, file, environment, startup or stored."`
	Settings    map[string]string `json:"settings" doc:"Those that differ from their defaults, by key. Secrets are replaced with ***."`
}

// ConfigListenerList lists all listeners.
type ConfigListenerList struct {
	Listeners []ConfigListener `json:"listeners" nullable:"false"`
}
