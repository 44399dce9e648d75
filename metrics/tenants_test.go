package metrics_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/metrics"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

type tenantByUsername struct{}

func (tenantByUsername) ResolveTenant(cl *mqtt.Client) (string, error) { return cl.Username(), nil }

func TestTenantSeriesAreBounded(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true}, tenantByUsername{})
	h, err := metrics.Handler(s.Server, "1.2.3")
	for i := 0; i < 150 && err == nil; i++ {
		_, err = s.Tenants().Create(t.Context(), fmt.Sprintf("t%03d", i), mqtt.TenantSettings{Suspended: i == 1, Quota: mqtt.TenantQuota{Connections: 1}}, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, tenant := range []string{"t000", "t149"} {
		mqtttest.Dial(t, s, mqtttest.Login("a", tenant, "")).Publish("t", "x", 1, false)
		mqtttest.DialRefused(t, s, mqtttest.Login("b", tenant, ""))
	}
	text := page(t, h)
	for _, want := range []string{
		`tenants{state="active"} 149`, `tenants_near_quota{quota="connections"} 2`, `tenants_refused_total{quota="connections"} 2`,
		`tenant_usage{quota="connections",tenant="t000"} 1`, `tenant_limit{quota="connections",tenant="t099"} 1`, `tenant_messages_received_total{tenant="t000"} 1`,
	} {
		if !strings.Contains(text, "linnet_"+want+"\n") {
			t.Errorf("missing: %s", want)
		}
	}
	if strings.Contains(text, `tenant="t1`) {
		t.Error("more than 100 tenants have series")
	}
}
