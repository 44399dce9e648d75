// The packages under hooks that the manual names.
package main

import (
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/httpauth"
	"github.com/linnetmq/linnet/hooks/auth/jwt"
	"github.com/linnetmq/linnet/hooks/auth/mysql"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/auth/postgresql"
	"github.com/linnetmq/linnet/hooks/auth/redis"
	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/hooks/auth/verified"
	"github.com/linnetmq/linnet/hooks/debug"
	"github.com/linnetmq/linnet/hooks/emqx"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/hooks/otel"
	"github.com/linnetmq/linnet/hooks/otel/otlphttp"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/listeners/tlsconf"
)

func main() {
	logins, _ := guard.New(guard.Options{})
	own, _ := auth.FromHook("own", nil)
	_, _ = auth.New(auth.Options{Sources: []auth.Source{own}, Guard: logins, Private: []string{auth.EMQXEvents}})
	_ = auth.Hidden("password")
	_, _ = passwd.Open("users", nil)
	_, _ = verified.New(nil, nil)
	_, _ = directory.New(nil, directory.Options{})
	_, _ = httpauth.New(httpauth.Options{})
	_, _ = jwt.New(jwt.Options{})
	_, _ = mysql.New(mysql.Options{})
	_, _ = postgresql.New(postgresql.Options{})
	_, _ = redis.New(redis.Options{})
	_, _ = tlsid.New(tlsid.Options{})
	_ = tlsid.Rechecker{}
	_, _ = tlsconf.New(tlsconf.Options{})
	_, _ = limits.New(limits.Options{})
	_, _ = otel.New(otel.Options{})
	_, _ = otlphttp.New(otlphttp.Options{})
	_, _ = rules.New(rules.Options{})
	_, _ = rules.NewHook(rules.HookOptions{})
	_, _ = debug.New(debug.Options{})
	_, _ = emqx.New(emqx.Options{})
}
