package userapi

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
)

// seededMarker records that the initial import is done, so that deleted users never return.
const seededMarker = "initial users"

// Seed imports a JSON Lines file into an empty database, once. Later calls do not read the file.
func Seed(ctx context.Context, db *userdb.DB, path string, log *slog.Logger) error {
	due := false
	if err := db.Update(ctx, func(tx *userdb.Tx) error {
		_, done, err := tx.Marker(seededMarker)
		if done || err != nil {
			return err
		}
		if due = db.Stats().Counts == (userdb.Counts{}); due {
			return nil
		}
		log.Warn("the initial users were not imported, because the user database is not empty", "file", path, "cure", "run linnet users import with this file")
		return tx.SetMarker(seededMarker, 0)
	}); err != nil || !due {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	_, err = db.Import(ctx, nil, func(tx *userdb.Tx) error {
		if err := (&importer{tx: tx, canceled: ctx.Err}).read(file, false); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		return tx.SetMarker(seededMarker, 0)
	})
	return err
}
