package rest

import (
	"context"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// deleteConfirmed is Refused.Delete for the dead letters that the caller has confirmed.
func deleteConfirmed(all Refused, ctx context.Context, name string, ids []uint64) (deleted int, err error) {
	if !Asks(ctx) {
		return all.Delete(ctx, name, ids)
	}
	if len(ids) == 0 {
		err = all.Each(name, 0, func(m *RefusedMessage) bool {
			covered := questionOf(ctx).covers(int64(m.ID))
			if covered {
				ids = append(ids, m.ID)
			}
			return covered
		})
	}
	if err != nil || len(ids) == 0 { // no IDs would select all
		return 0, err
	}
	if err := Confirm(ctx, apitypes.DeadLettersDeleted.Counting(int64(len(ids)), name)); err != nil {
		return 0, err
	}
	return all.Delete(ctx, name, ids)
}
