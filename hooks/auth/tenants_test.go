package auth_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/mysql"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/auth/postgresql"
	"github.com/linnetmq/linnet/hooks/auth/redis"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/testdb"
)

type tenantFrom struct{ source *directory.Source }

func (h tenantFrom) ResolveTenant(c *mqtt.Client) (string, error) {
	name, _ := h.source.Tenant(c)
	return name, nil
}

func TestTenantColumn(t *testing.T) {
	databases.Each(t, func(t *testing.T, d *testdb.Server) {
		const users = "SELECT 'secret' AS password, CAST('acme' AS CHAR(8)) AS tenant WHERE 'of-acme' = ${username}"
		o := directory.Options{Format: passwd.Format{Hash: "plain"}}
		var source *directory.Source
		var err error
		switch d.Name {
		case "postgresql":
			source, err = postgresql.New(postgresql.Options{URL: d.URL(), Users: users, Options: o})
		case "mysql":
			source, err = mysql.New(mysql.Options{URL: d.URL(), Users: users, Options: o})
		default:
			must(t, d.Run("HSET\nmqtt_user:of-acme\npassword_hash\nsecret\ntenant\nacme"))
			source, err = redis.New(redis.Options{URL: d.URL(), Layout: redis.EMQX, Options: o})
		}
		must(t, err)
		hook, err := auth.New(auth.Options{Sources: []auth.Source{source}})
		must(t, err)
		s := mqtttest.NewBareServer(t, &mqtt.Options{Tenants: true}, hook, tenantFrom{source})
		_, err = s.Tenants().Create(t.Context(), "acme", mqtt.TenantSettings{}, false)
		must(t, err)
		mqtttest.Dial(t, s, mqtttest.Login("c", "of-acme", "secret"))
		if _, ok := s.Session("@acme/c"); !ok {
			t.Error("the client does not belong to its tenant")
		}
	})
}
