package dynsec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
)

// importMarker records that a file was imported, and holds its checksum. It is committed with the import, so it
// is replicated and backed up with the users.
const importMarker = "dynamic-security/import"

// Setup specifies the initial contents of the database.
type Setup struct {
	File         string // Mosquitto's dynamic-security.json; may be empty
	PasswordFile string // has the password of a new administrator; may be empty
	Cluster      bool   // other nodes may have the File that this one lacks
	Tenants      bool   // they are enabled, so a new administrator is an operator
	DataDir      string // of the broker; if empty, no receipt is read or written
	DefaultDir   bool   // nobody has chosen DataDir, so it depends on the working directory
	Logger       *slog.Logger
}

// Apply imports the file, unless the database has already imported one. If there is no file and the database is
// new, it creates Mosquitto's default users and roles.
func (s *Setup) Apply(ctx context.Context, db *userdb.DB) error {
	checksum, imported, err := db.Marker(importMarker)
	if err != nil {
		return err
	}
	raw, err := textfile.ReadBytes(s.File)
	switch {
	case imported:
		if err == nil && int64(crc32.ChecksumIEEE(raw)) != checksum {
			s.Logger.Warn("dynamic security file differs from the one that was imported, and is ignored", "file", s.File,
				"cure", "make changes with mosquitto_ctrl or linnet users while the broker runs, and remove the file")
		}
		if err == nil {
			s.writeReceipt(db)
		}
		return nil
	case err == nil:
		if err := s.checkReceipt(db); err != nil {
			return err
		}
		if err = s.importFile(ctx, db, raw); err == nil {
			s.writeReceipt(db)
		}
		return err
	case s.File != "" && !errors.Is(err, fs.ErrNotExist):
		return err
	case s.File != "" && s.Cluster:
		return fmt.Errorf("%w; copy it to every node, because the first active node imports it", err)
	}
	return s.createDefaults(ctx, db)
}

// Check reports why the file could not be imported, if it exists.
func Check(file string) error {
	raw, err := textfile.ReadBytes(file)
	if file == "" || errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	scratch := mqtt.New(&mqtt.Options{Logger: slog.New(slog.DiscardHandler)})
	db, err := userdb.Open(scratch, userdb.Options{})
	if err == nil {
		s := Setup{File: file, Logger: slog.New(slog.DiscardHandler)}
		err = cmp.Or(s.importFile(context.Background(), db, raw), db.Stop())
	}
	return cmp.Or(err, scratch.Close())
}

func (s *Setup) importFile(ctx context.Context, db *userdb.DB, raw []byte) error {
	file, err := parseFile(s.File, raw)
	if err != nil {
		return err
	}
	p, err := db.Import(ctx, nil, func(tx *userdb.Tx) error {
		committed := int64(tx.Version()) + 1 // the commit of an import has a version of its own
		return cmp.Or(load(tx, file), tx.SetMarker(importMarker, int64(crc32.ChecksumIEEE(raw))),
			tx.SetMarker(indexMarker, int64(file.number("changeindex", 0))-committed))
	})
	if err != nil {
		return textfile.About(fmt.Errorf("%s: %w; nothing was imported", s.File, err), s.File)
	}
	s.Logger.Info("imported dynamic security file; from now on, changes are stored only in the user database", "file", s.File,
		"users", p.Created.Users, "groups", p.Created.Groups, "roles", p.Created.Roles, "replaced", p.Replaced.Users+p.Replaced.Groups+p.Replaced.Roles)
	return nil
}
