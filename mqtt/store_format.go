package mqtt

import (
	"context"
	"fmt"
)

// FormatTx is a transaction of a Store with a versioned format, such as those of hooks/storage.
type FormatTx interface {
	StoreTx
	// RaiseFormat makes the commit mark the store with the newest format version, so that releases that would
	// lose or misread its records refuse to open it. It costs nothing once the store is marked.
	RaiseFormat()
}

// raiseFormat must be called for every transaction that writes data which only the newest format supports.
func raiseFormat(tx StoreTx) {
	if versioned, ok := tx.(FormatTx); ok {
		versioned.RaiseFormat()
	}
}

// RaiseStoreFormat marks the Store with its newest format version, so that older releases refuse to open it,
// and returns when that is on disk. Call it before storing data that older releases must not ignore. It waits
// until the server is serving, so that an upgrade that fails earlier leaves a store that the old release can
// still use. It does nothing without a versioned Store.
func (s *Server) RaiseStoreFormat(ctx context.Context) error {
	if s.options.Store == nil {
		return nil
	}
	if err := s.Ready(ctx); err != nil {
		return fmt.Errorf("upgrade store format: %w", err)
	}
	tx := s.options.Store.Begin()
	raiseFormat(tx)
	if err := commitSynced(ctx, tx); err != nil {
		return fmt.Errorf("upgrade store format: %w", err)
	}
	return nil
}

// commitSynced commits tx and waits until it is on the disk, or ctx ends.
func commitSynced(ctx context.Context, tx StoreTx) error {
	result := make(chan error, 1) // buffered, so that the store never blocks on a caller that has given up
	tx.Commit(StoreSynced, func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
