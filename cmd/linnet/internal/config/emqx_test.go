package config

import (
	"strings"
	"testing"
)

func TestErrorsInOrderAndEMQX(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"access: {order: {rights: [acl_file]}}":                             "access.order: acl_file is listed but not configured",
		"access: {password_file: u, order: {users: [none, password_file]}}": "access.order.users: none cannot be combined",
		"emqx: {node: a}":                  "emqx: has no effect unless enabled is true",
		"emqx: {enabled: true, node: a/b}": `emqx.node: "a/b" is not a single topic level`,
		`emqx: {enabled: true, rewrite: [{filter: a, match: "(", to: b}]}`: "emqx.rewrite[0].match: error parsing regexp",
		"emqx: {enabled: true, rewrite: [{filter: a}]}":                    "emqx.rewrite[0].to: a topic is required",
		"emqx: {enabled: true, subscriptions: [{qos: 1}]}":                 "emqx.subscriptions[0].filter: ",
	} {
		c, err := Parse("f", []byte(text))
		if err == nil {
			err = c.Validate()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %s", text, err, want)
		}
	}
}
