package notices

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/mqtt"
)

// isOfDeletedTenant reports whether a client's events must no longer be retained.
func (h *Hook) isOfDeletedTenant(cl *mqtt.Client) bool { return cl.Namespace().Tenant().Deleted() }

func filterOf(t *mqtt.Tenant) string { return Prefix + t.Namespace().FullID("+/#") }

func (h *Hook) countTenant(_ context.Context, t *mqtt.Tenant) (n int64, err error) {
	err = h.server.EachRetained(filterOf(t), func(mqtt.RetainedMessage) bool { n++; return true })
	return n, err
}

func (h *Hook) deleteTenant(ctx context.Context, t *mqtt.Tenant) error {
	return h.clear(ctx, filterOf(t), func(string) bool { return true })
}

// deleteOrphans deletes the events of tenants that were deleted without this hook, or by an earlier release.
func (h *Hook) deleteOrphans(ctx context.Context) error {
	return h.clear(ctx, Prefix+"+/+/#", func(topic string) bool {
		name, _ := mqtt.SplitClientID(strings.TrimPrefix(topic, Prefix))
		return name != "" && h.server.Tenants().Get(name) == nil
	})
}

// clearedAtOnce is how many deletions wait for the store together.
const clearedAtOnce = 256

func (h *Hook) clear(ctx context.Context, filter string, match func(topic string) bool) error {
	var found []string
	err := h.server.EachRetained(filter, func(m mqtt.RetainedMessage) bool {
		if match(m.Topic) {
			found = append(found, m.Topic)
		}
		return true
	})
	for batch := range slices.Chunk(found, clearedAtOnce) {
		if err = errors.Join(err, ctx.Err()); err != nil {
			break
		}
		var tasks sync.WaitGroup
		errs := make([]error, len(batch))
		for i, topic := range batch {
			tasks.Go(func() { _, errs[i] = h.server.ClearRetained(topic) })
		}
		tasks.Wait()
		err = cmp.Or(errs...)
	}
	return err
}
