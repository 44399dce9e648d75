package hosts_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/hosts"
)

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"db://ann:secret@a/home":        "secret [a:9] /home",
		"db://ann:se,cret@a:1,b,[::1]/": "se,cret [a:1 b:9 [::1]:9] /",
		"db://ann:se@cret@a/home":       "se@cret [a:9] /home",
		"db://ann:se%2Fcret@a?user=b@c": "se/cret [a:9] ",
		"db://ann@/home?socket=/run/@s": " [] /home",
		"unix://:secret@/run/db@1/s":    "secret [] /run/db@1/s",
		"db://ann:12/secret@a/home":     hosts.ErrPassword.Error(),
		"db://ann:se@cr/et@a/home":      hosts.ErrPassword.Error(),
		"db://ann:se?cret@a/home":       hosts.ErrPassword.Error(),
		"db://:se#cret@a":               hosts.ErrPassword.Error(),
		"db://ann:se%cret@a":            hosts.ErrSyntax.Error(),
		"db://a:1,b:x":                  hosts.ErrSyntax.Error(),
		"a:1":                           hosts.ErrSyntax.Error(),
	} {
		u, addresses, err := hosts.Parse(text, "9")
		have := fmt.Sprint(err)
		if err == nil {
			password, _ := u.User.Password()
			have = fmt.Sprintf("%s %v %s", password, addresses, u.Path)
		}
		if have != want {
			t.Errorf("%s: have %s, want %s", text, have, want)
		}
	}
}

// A password that was cut short is refused, an @ in a path or query is not.
func TestParseHTTP(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]error{
		"https://ann:se/cret@a.example":      hosts.ErrPassword,
		"https://ann:se?cr=et@a.example":     hosts.ErrPassword,
		"https://ann:/secret@a.example":      hosts.ErrPassword,
		"https://ann:se@cr/et@a.example":     hosts.ErrPassword,
		"https://ann:se@cr#et@a.example":     hosts.ErrPassword,
		"https://ann:se@cret@a/hook":         nil,
		"https://ann:se%2Fcret@a/?to=b@c":    nil,
		"https://a/hook/b@c":                 nil,
		"https://a:8443/hook/b@c":            nil,
		"https://[::1]/hook/b@c":             nil,
		"https://ann:secret@a.example/b@c":   nil,
		"https://ann:secret@localhost/b@c":   nil,
		"https://ann:secret@a:8443/hook/b@c": nil,
	} {
		if _, err := hosts.ParseHTTP(text); !errors.Is(err, want) {
			t.Errorf("%s: have %v, want %v", text, err, want)
		}
	}
}

// A silent host leaves time for the others, and is not asked first again.
func TestTry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := hosts.List{Names: []string{"silent", "refusing", "good"}}
		errRefused := errors.New("refused")
		answers := []error{nil, errRefused, nil}
		try := func() (asked []int, err error) {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			err = l.Try(ctx, func(ctx context.Context, host int) error {
				if asked = append(asked, host); host == 0 {
					<-ctx.Done()
				}
				return errors.Join(ctx.Err(), answers[host])
			})
			return asked, err
		}
		for _, want := range [][]int{{0, 1, 2}, {2}} {
			if asked, err := try(); err != nil || !slices.Equal(asked, want) {
				t.Errorf("asked %v, want %v: %v", asked, want, err)
			}
		}
		answers[2] = errRefused
		if _, err := try(); !errors.Is(err, errRefused) || err.Error() != "good: refused; silent: timed out; refusing: refused" {
			t.Error(err)
		}
	})
}
