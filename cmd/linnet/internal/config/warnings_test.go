package config

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestWarningsAboutLiteralValues(t *testing.T) {
	t.Parallel()
	const bridge = "bridges:\n- name: b\n  mqtt:\n    "
	for _, tt := range []struct{ name, text, variable, want string }{
		{name: "defaults"},
		{
			name: "password", text: bridge + "password: ${SESAME}",
			want: "f:4:15: bridges[0].mqtt.password: ${...} is used literally; put !env before the value to expand environment variables, " +
				"or set LINNET_BRIDGES_0_MQTT_PASSWORD instead, or put the value in a file and set password_file",
		},
		{name: "lowercase name", text: bridge + "password: ${sesame}", want: "set LINNET_BRIDGES_0_MQTT_PASSWORD instead"},
		{name: "list of addresses", text: bridge + "addresses: ['mqtt://${SESAME:-a}:1883']", want: "set LINNET_BRIDGES_0_MQTT_ADDRESSES instead"},
		{name: "listener", text: "listeners: [{address: '${SESAME}:1883'}]", want: "set LINNET_LISTENERS_0_ADDRESS instead"},
		{name: "path", text: "data_dir: ${SESAME}/data", want: "set LINNET_DATA_DIR instead"},
		{name: "in a variable", variable: "LINNET_DATA_DIR=${SESAME}/data", want: "LINNET_DATA_DIR: data_dir: ${...} is used literally; references to other variables"},
		{name: "tilde", text: "data_dir: ~/linnet", want: "f:1:11: data_dir: ~ is not expanded to the home directory; use an absolute path, or set LINNET_DATA_DIR"},
		{name: "typographic quotes", text: "metrics: {topics: [\u201ca/b\u201d]}", want: "metrics.topics: the typographic quotes are part of the value"},
		{name: "carriage return", variable: "LINNET_ALARMS_MAIL_PASSWORD=sesame\r", want: "alarms.mail.password: the trailing space or carriage return"},
		{name: "placeholders", text: "bridges: [{name: b, http: {url: 'http://localhost/${topic}', body: '${payload}'}}]"},
		{name: "dollar sign and tilde", text: "data_dir: a/~/b\n" + bridge + "password: ~/a$B{c}"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c, err := Parse("f", []byte(tt.text), tt.variable)
			if err != nil {
				t.Fatal(err)
			}
			have := strings.Join(c.Warnings(), "\n")
			if !strings.Contains(have, tt.want) || len(c.Warnings()) != min(len(tt.want), 1) || strings.Contains(strings.ToLower(have), "sesame") {
				t.Errorf("have %s\nwant %s", have, tt.want)
			}
		})
	}
}

func TestInvalidValueWithVariableNamesTheOneThatWorks(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"limits:\n  maximum_clients: ${MAX}":   "set LINNET_LIMITS_MAXIMUM_CLIENTS instead",
		"admin: {proxy_trusted: ['${PROXY}']}": "set LINNET_ADMIN_PROXY_TRUSTED instead",
		"listeners: [{address: ':${PORT}'}]":   "set LINNET_LISTENERS_0_ADDRESS instead",
		"listeners: [{address: '${LISTEN}'}]":  "set LINNET_LISTENERS_0_ADDRESS instead",
	} {
		c, err := Parse("f", []byte(text))
		if err == nil {
			err = c.Validate()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: have %v, want %q in it", text, err, want)
		}
	}
}

func TestCommonSpellings(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ text, variable, same string }{
		{text: "log: {level: warning}", same: "log: {level: warn}"},
		{text: "log: {level: DEBUG}", same: "log: {level: debug}"},
		{text: "listeners: [{protocol: TCP}]", same: "listeners: [{protocol: tcp}]"},
		{text: "sparkplug: yes\ndelayed: {enabled: Off}", same: "sparkplug: true\ndelayed: {enabled: false}"},
		{text: "sys: {interval: OFF}", same: "sys: {interval: off}"},
		{text: "limits: {memory_budget: 512Mi}", same: "limits: {memory_budget: 512MiB}"},
		{text: "$schema: linnet.schema.json\nx-log: &log {level: error}\nlog: *log", same: "log: {level: error}"},
		{variable: "LINNET_LOG_LEVEL=debug\r", same: "log: {level: debug}"},
		{variable: "LINNET_LIMITS_MAXIMUM_CLIENTS=7 ", same: "limits: {maximum_clients: 7}"},
		{variable: "LINNET_SPARKPLUG=\r"},
		{variable: "LINNET_ADMIN_ADDRESS=:9000 \r", same: "admin: {address: ':9000'}"},
		{variable: "LINNET_ADMIN_ADDRESS=off\r", same: "admin: {address: 'off'}"},
		{variable: "LINNET_ALARMS_MAIL_PASSWORD=word ", same: "alarms: {mail: {password: 'word '}}"},
		{variable: "LINNET_DATA_DIR=data ", same: "data_dir: 'data '"},
	} {
		have, err := Parse("f", []byte(tt.text), tt.variable)
		want, wantErr := Parse("f", []byte(tt.same))
		if err := errors.Join(err, wantErr); err != nil {
			t.Errorf("%q: %v", tt.text+tt.variable, err)
			continue
		}
		if have.positions, have.text, have.environ = want.positions, want.text, want.environ; !reflect.DeepEqual(have, want) { //nolint:govet // its errors are nil
			t.Errorf("%q differs from %q in %v", tt.text+tt.variable, tt.same, Changes(have, want))
		}
	}
	if _, err := Parse("f", []byte("log: {x-level: debug}")); err == nil {
		t.Error("an x- key is accepted below the top level")
	}
}

func TestMissingFileHasPositionAndHint(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "beside.pem"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "linnet.yaml")
	c, err := Parse(name, []byte("listeners:\n- protocol: tls\n  tls:\n    key_file: nowhere.key\n    cert_file: beside.pem\n"))
	if err != nil {
		t.Fatal(err)
	}
	_, beside := os.Open("beside.pem")
	if have := c.KeyError("listeners[0].tls", beside).Error(); !strings.HasPrefix(have, name+":5:16: listeners[0].tls: ") {
		t.Errorf("wrong position: %s", have)
	}
	hinted := c.WithPathHint(c.WithPathHint(beside))
	if !errors.Is(hinted, os.ErrNotExist) || strings.Count(hinted.Error(), "run linnet from "+dir+" or use absolute paths") != 1 {
		t.Errorf("want one hint: %v", hinted)
	}
	_, nowhere := os.Open("nowhere.key")
	for _, err := range []error{nil, nowhere, os.ErrClosed} {
		if have := c.WithPathHint(err); !errors.Is(err, have) {
			t.Errorf("%v became %v", err, have)
		}
	}
}
