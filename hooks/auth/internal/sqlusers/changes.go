package sqlusers

import (
	"context"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/hooks/auth/directory"
)

// WithChanges adds a query whose result changes whenever a user or a permission does. With an empty query it
// returns the Backend unchanged.
func (b *Backend) WithChanges(query string) directory.Backend {
	if query == "" {
		return b
	}
	return &versioned{b, query}
}

type versioned struct {
	*Backend
	query string
}

// Version returns the result of the query as text. Logins do not need it, so an error in it does not make the
// database count as unavailable.
func (v *versioned) Version(ctx context.Context) (string, error) {
	result, err := v.db.Query(ctx, v.query, nil)
	if err == nil && len(result.Rows) == 0 {
		err = errors.New("no rows returned")
	}
	if err != nil {
		return "", fmt.Errorf("%w: changes query: %w", directory.ErrNoAnswer, err)
	}
	return fmt.Sprintf("%q", result.Rows), nil
}

var _ directory.Versioned = (*versioned)(nil)
