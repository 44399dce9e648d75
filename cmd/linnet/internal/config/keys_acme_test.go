package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestACMESettings(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"acme: {domains: [Mqtt.example.com., xn--bcher-kva.example]}":    "<nil>",
		"acme: {domains: ['*.a.example'], dns_command: [hook]}":          "<nil>",
		"acme: {email: a@example.com}":                                   "at least one domain",
		"acme: {domains: ['a.example:8883']}":                            "without a port",
		"acme: {domains: [bücher.example]}":                              "Punycode",
		"acme: {domains: [-a.example]}":                                  "host names",
		"acme: {domains: ['*.a.example']}":                               "set dns_command",
		"acme: {domains: [192.0.2.1], http_address: off}":                "requires the HTTP-01",
		"acme: {domains: [a], directory_url: 'http://ca.example'}":       "an https URL",
		"acme: {domains: [a], http_address: ':8883'}":                    "conflicts with listener",
		"acme: {domains: [a], http_address: ':81', dns_command: [hook]}": "remove one of them",
		"acme: {domains: [a], dns_wait: 1s}":                             "unless dns_command",
		"acme: {domains: [a], eab_key_id: id}":                           "must be set together",
		"acme: {domains: [a]}, cert_file: a.pem":                         "replaces cert_file",
	} {
		if _, err := validated("listeners: [{protocol: tls, tls: {" + settings + "}}]"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", settings, err, want)
		}
	}
}

func validated(text string) (*Config, error) {
	c, err := Parse("f", []byte(text))
	if err != nil {
		return nil, err
	}
	return c, c.Validate()
}
