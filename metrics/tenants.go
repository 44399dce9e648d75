package metrics

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/mqtt"
)

// maximumTenantLabels is how many tenants have their own series. They are the oldest ones, because a selection by load
// would keep creating series in Prometheus.
const maximumTenantLabels = 100

var (
	tenantCount       = describe("tenants", "Tenants by state: active, suspended or deleting.", "state")
	tenantsFull       = describe("tenants_near_quota", "Tenants that use at least 90% of a quota.", "quota")
	tenantsRefused    = describe("tenants_refused_total", "Refusals because of a quota, for all existing tenants.", "quota")
	tenantsRestricted = describe("tenants_memory_restricted", "Tenants that are refused memory because the budget is nearly exhausted.")
	tenantUsage       = describe("tenant_usage", "A tenant's usage of a quota. Only the 100 oldest tenants have series.", "tenant", "quota")
	tenantLimit       = describe("tenant_limit", "A tenant's quota in effect. Omitted if it is unlimited.", "tenant", "quota")
	tenantRefused     = describe("tenant_refused_total", "Refusals because of a tenant's quota.", "tenant", "quota")
	tenantMessages    = describe("tenant_messages_received_total", "Messages that a tenant has published.", "tenant")
	tenantBytes       = describe("tenant_received_bytes_total", "Size of the messages that a tenant has published.", "tenant")
)

func describeTenants(ch chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{tenantCount, tenantsFull, tenantsRefused, tenantsRestricted, tenantUsage, tenantLimit, tenantRefused, tenantMessages, tenantBytes} {
		ch <- desc
	}
}

// quotaUsage is the state of one quota. A rate has no usage.
type quotaUsage struct {
	name        string
	limit, used int64
	isRate      bool
}

func quotasOf(t *mqtt.TenantInfo) [9]quotaUsage {
	l, u := &t.Limits, &t.Usage
	return [...]quotaUsage{
		{"connections", l.Connections, u.Connections, false},
		{"sessions", l.Sessions, u.Sessions, false},
		{"subscriptions", l.Subscriptions, u.Subscriptions, false},
		{"messages_per_second", l.MessagesPerSecond, 0, true},
		{"bytes_per_second", l.BytesPerSecond, 0, true},
		{"queued_bytes", l.QueuedBytes, u.QueuedBytes, false},
		{"retained_bytes", l.RetainedBytes, u.RetainedBytes, false},
		{"history_bytes", l.HistoryBytes, u.HistoryBytes, false},
		{"delayed_bytes", l.DelayedBytes, u.DelayedBytes, false},
	}
}

// collectTenants sends nothing if tenants is nil.
func collectTenants(ch chan<- prometheus.Metric, tenants *mqtt.Tenants) {
	if tenants == nil {
		return
	}
	var all []*mqtt.TenantInfo
	for _, t := range tenants.All() {
		all = append(all, new(t.Info()))
	}
	collectTenantTotals(ch, all)
	slices.SortFunc(all, func(a, b *mqtt.TenantInfo) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.Name, b.Name))
	})
	for _, t := range all[:min(len(all), maximumTenantLabels)] {
		ch <- prometheus.MustNewConstMetric(tenantMessages, prometheus.CounterValue, float64(t.Usage.Messages), t.Name)
		ch <- prometheus.MustNewConstMetric(tenantBytes, prometheus.CounterValue, float64(t.Usage.Bytes), t.Name)
		for _, q := range quotasOf(t) {
			ch <- prometheus.MustNewConstMetric(tenantRefused, prometheus.CounterValue, float64(t.Refused[q.name]), t.Name, q.name)
			if !q.isRate {
				ch <- prometheus.MustNewConstMetric(tenantUsage, prometheus.GaugeValue, float64(q.used), t.Name, q.name)
			}
			if q.limit > 0 {
				ch <- prometheus.MustNewConstMetric(tenantLimit, prometheus.GaugeValue, float64(q.limit), t.Name, q.name)
			}
		}
	}
}

func collectTenantTotals(ch chan<- prometheus.Metric, all []*mqtt.TenantInfo) {
	states, full, refused := map[string]float64{"active": 0, "suspended": 0, "deleting": 0}, map[string]float64{}, map[string]int64{}
	restricted := 0.0
	for _, t := range all {
		if t.Restricted {
			restricted++
		}
		switch {
		case t.Deleting:
			states["deleting"]++
		case t.Suspended:
			states["suspended"]++
		default:
			states["active"]++
		}
		for _, q := range quotasOf(t) {
			if refused[q.name] += t.Refused[q.name]; q.limit > 0 && q.used >= q.limit-q.limit/10 {
				full[q.name]++
			}
		}
	}
	ch <- prometheus.MustNewConstMetric(tenantsRestricted, prometheus.GaugeValue, restricted)
	for state, n := range states {
		ch <- prometheus.MustNewConstMetric(tenantCount, prometheus.GaugeValue, n, state)
	}
	for _, q := range quotasOf(new(mqtt.TenantInfo)) {
		ch <- prometheus.MustNewConstMetric(tenantsRefused, prometheus.CounterValue, float64(refused[q.name]), q.name)
		if !q.isRate {
			ch <- prometheus.MustNewConstMetric(tenantsFull, prometheus.GaugeValue, full[q.name], q.name)
		}
	}
}
