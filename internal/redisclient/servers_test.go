package redisclient

import (
	"errors"
	"fmt"
	"testing"
)

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"redis://:x@a/2":        "[a:6379] 2 x  ",
		"redis://":              "[localhost:6379] 0   ",
		"unix://:x@/run/s?db=1": "[/run/s] 1 x  ",
		"rediss://a:1,[::1]":    "[a:1 [::1]:6379] 0   ",
		"redis://:x@a,b:1/3?master_name=main&sentinel_password=y": "[a:26379 b:1] 3 x main y",
		"redis://a?sentinel_password=y":                           "master_name is required when Sentinel credentials are set",
	} {
		parsed, err := Parse(text, Options{})
		have := fmt.Sprint(err)
		if s, ok := parsed.(*servers); ok {
			have = fmt.Sprintf("%v %d %s %s %s", s.hosts.Names, s.options.DB, s.options.Password, s.master, s.sentinelPassword)
		}
		if have != want {
			t.Errorf("%s: have %q, want %q", text, have, want)
		}
	}
}

func TestMovedTo(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]string{
		"MOVED 3 127.0.0.1:7001": "127.0.0.1:7001", "MOVED 3 ::1:7001": "[::1]:7001", "MOVED 3 [::1]:7001": "[::1]:7001",
		"open: MOVED 3 :7001": "[::2]:7001", "MOVED 3": "", "NOAUTH": "",
	} {
		if have, ok := MovedTo(errors.New(answer), "[::2]:7000"); have != want || ok != (want != "") {
			t.Errorf("%s: have %q, want %q", answer, have, want)
		}
	}
}
