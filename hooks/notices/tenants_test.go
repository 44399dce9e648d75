package notices_test

import (
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/notices"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

type tenantByUsername struct{}

func (tenantByUsername) ResolveTenant(c *mqtt.Client) (string, error) { return c.Username(), nil }

func TestRetainedEventsEndWithTheirTenant(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		s := mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true}, tenantByUsername{})
		check(s.Publish(notices.Topic("@gone/offline"), []byte("{}"), true, 0))
		check(s.AddHook(newHook(t, notices.Options{Retain: true}), nil))
		for _, name := range []string{"a", "ab"} {
			_, err := s.Tenants().Create(t.Context(), name, mqtt.TenantSettings{}, false)
			check(err)
			mqtttest.Dial(t, s, mqtttest.Login("on/line", name, ""))
			mqtttest.Dial(t, s, mqtttest.Login("offline", name, "")).Close()
		}
		check(s.Tenants().Delete(t.Context(), "a"))
		synctest.Wait()
		for id, want := range map[string]bool{"@gone/offline": false, "@a/on/line": false, "@a/offline": false, "@ab/on/line": true, "@ab/offline": true} {
			if _, got := s.RetainedMessage(notices.Topic(id)); got != want {
				t.Errorf("%s: retained = %t", id, got)
			}
		}
	})
}
