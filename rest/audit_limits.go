package rest

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
)

// The audit log is rotated by size, so whoever can write to it without limit can erase it.

// The maximum lengths of an attribute.
const (
	maximumAuditValue       = 16 << 10
	maximumTenantAuditValue = 256
)

// The bytes that one tenant can add to the audit log: about 4 MB a day of each kind. Logins, publishing and failed requests
// are routine. They have their own limit, so that they do not suppress changes, whose burst is enough to create 10,000 users.
var (
	tenantRoutineRate = ratelimit.Rate{PerSecond: 50, Burst: 1 << 20}
	tenantChangeRate  = ratelimit.Rate{PerSecond: 50, Burst: 8 << 20}
)

// limit shortens the attributes of a line, and charges it to the caller's tenant. ok is false if it must be left out.
func (a *auditor) limit(who *identity, routine bool, attrs []slog.Attr) (_ []slog.Attr, ok bool) {
	const lineOverhead, attrOverhead = 100, 4
	longest, size := maximumAuditValue, lineOverhead
	if who.tenant != "" {
		longest = maximumTenantAuditValue
	}
	for i, attr := range attrs {
		text := attr.Value.String()
		if len(text) > longest {
			text = textfile.Excerpt(text, longest)
			attrs[i].Value = slog.StringValue(text)
		}
		size += attrOverhead + len(attr.Key) + len(strconv.Quote(text))
	}
	if who.tenant == "" {
		return attrs, true
	}
	suppressed, ok := a.tenants.charge(auditAccount{who.tenant, who.view.tenant}, routine, size)
	if suppressed > 0 {
		attrs = append(attrs, slog.Int("suppressed", suppressed))
	}
	return attrs, ok
}

// tenantAudit counts what tenants write to the audit log. The zero value is ready to use.
type tenantAudit struct {
	mu    sync.Mutex
	usage map[auditAccount]*auditUsage
}

// auditAccount identifies a tenant. Logins that it has refused, such as those of an earlier tenant, have only its name.
type auditAccount struct {
	name   string
	tenant *mqtt.Tenant
}

type auditUsage struct {
	routine, changes ratelimit.Bucket
	bytes            int64 // written since the start
	suppressed       int   // lines since the last one that was written
}

// charge reports whether a line may be written, and how many were left out before it.
func (ta *tenantAudit) charge(account auditAccount, routine bool, size int) (suppressed int, ok bool) {
	ta.mu.Lock()
	defer ta.mu.Unlock()
	if account.tenant.Deleted() { // a request that has outlasted its tenant
		account.tenant = nil
	}
	if ta.usage == nil {
		ta.usage = map[auditAccount]*auditUsage{}
	}
	u := ta.usage[account]
	if u == nil {
		u = new(auditUsage)
		ta.usage[account] = u
	}
	bucket, rate := &u.changes, tenantChangeRate
	if routine {
		bucket, rate = &u.routine, tenantRoutineRate
	}
	if !bucket.Take(rate, float64(size), time.Now()) {
		u.suppressed++
		return 0, false
	}
	suppressed, u.suppressed, u.bytes = u.suppressed, 0, u.bytes+int64(size)
	return suppressed, true
}

func (ta *tenantAudit) resource() mqtt.TenantResource {
	return mqtt.TenantResource{
		Name: "audit_bytes",
		Usage: func(_ context.Context, t *mqtt.Tenant) (bytes int64, _ error) {
			ta.mu.Lock()
			defer ta.mu.Unlock()
			if u := ta.usage[auditAccount{t.Name(), t}]; u != nil {
				bytes = u.bytes
			}
			return bytes, nil
		},
		Delete: func(_ context.Context, t *mqtt.Tenant) error {
			ta.mu.Lock()
			defer ta.mu.Unlock()
			delete(ta.usage, auditAccount{t.Name(), t})
			return nil
		},
	}
}
