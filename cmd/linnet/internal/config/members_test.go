package config

import (
	"fmt"
	"strings"
	"testing"
)

const twoMembers = "members: {name: a, others: [{name: a, addresses: ['127.0.0.1:1']}, {name: b, addresses: ['127.0.0.1:2']}]}\n"

func validated(text string) (*Config, error) {
	c, err := Parse("f", []byte(text))
	if err != nil {
		return nil, err
	}
	return c, c.Validate()
}

func TestMembersAreValidated(t *testing.T) {
	t.Parallel()
	changed := func(old, replacement string) string { return strings.Replace(twoMembers, old, replacement, 1) }
	proxied := "listeners: [{protocol: tcp, proxy_protocol: true, %s}]"
	for text, want := range map[string]string{
		twoMembers:                                   "",
		changed("name: a, o", "o"):                   "members.name: the name of this member is required",
		changed("name: a, o", "name: c, o"):          "members.address: the host and port",
		changed("name: b", "name: a"):                "a is listed twice",
		changed("name: b", "name: B_"):               "lowercase letters",
		changed(":2", ":1"):                          "is already used by member a",
		changed("127.0.0.1:2", "b.example:2"):        "not a loopback address",
		changed("others", "listen: ':1', others"):    "not a loopback address",
		changed("others", "ca_file: ca, others"):     "must be set together",
		"members: {name: a, address: 'localhost:1'}": "at least one other member is required",

		twoMembers + "store: {engine: none}":             "use an engine other than none",
		twoMembers + "cluster: {address: '127.0.0.1:1'}": "already used by cluster.address",

		twoMembers + "bridges: [{name: x, mqtt: {addresses: ['mqtt://h'], topics: [{filter: t, direction: both}]}}]": "would return through another",
		twoMembers + "bridges: [{name: x, mqtt: {addresses: ['mqtt://h'], topics: [{filter: t, direction: in}]}}]":   "client_id: client_id is required",

		fmt.Sprintf(proxied, "proxy_trusted: [10.0.0.0/8], tls: {identity: common_name}"):               "",
		fmt.Sprintf(proxied, "tls: {identity: common_name}"):                                            "any client could claim",
		fmt.Sprintf(proxied, "proxy_trusted: [10.0.0.0/8], tls: {identity: "+SANDNS+"}"):                "only the common name",
		fmt.Sprintf(proxied, "proxy_trusted: [10.0.0.0/8], tls: {identity: common_name, cert_file: c}"): "the proxy terminates TLS",
	} {
		if _, err := validated(text); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\n%v, want %q", text, err, want)
		}
	}
}

func TestAtMember(t *testing.T) {
	t.Parallel()
	c, err := validated(twoMembers + `
bridges:
  - {name: up, mqtt: {addresses: ['mqtt://h'], topics: [{filter: t}]}}
  - {name: down, mqtt: {addresses: ['mqtt://h'], client_id: d, topics: [{filter: t, direction: in}]}}
  - {name: mixed, mqtt: {addresses: ['mqtt://h'], client_id: m, topics: [{filter: t, direction: in}, {filter: u}]}}
  - {name: web, filters: [t], http: {url: 'http://h'}}
sources:
  - {name: orders, publish: t, kafka: {brokers: ['k:1'], topics: [t]}}
`)
	if err != nil {
		t.Fatal(err)
	}
	for intake, want := range map[bool]string{
		false: "up/a/1 mixed/a/1 web//0 0",
		true:  "up/a/1 down//1 mixed/a/1 mixed.in//1 web//0 1",
	} {
		own := c.AtMember(intake)
		var got strings.Builder
		for _, b := range own.Bridges {
			fmt.Fprintf(&got, "%s/%s/%d ", b.Name, b.MQTT.Member, len(b.MQTT.Topics))
		}
		if fmt.Fprint(&got, len(own.Sources)); got.String() != want {
			t.Errorf("intake %t: %s, want %s", intake, &got, want)
		}
	}
}
