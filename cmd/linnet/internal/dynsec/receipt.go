package dynsec

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// receiptSuffix names a file next to the imported one that records the import. Mosquitto stores changes in the file
// itself, so a configuration may not say where the data directory is. Without the receipt, a start with another
// one would import the outdated file again, and deleted clients would return.
const receiptSuffix = ".imported"

// checkReceipt returns an error if another database has imported the file.
func (s *Setup) checkReceipt(db *userdb.DB) error {
	if s.DataDir == "" || !db.Durable() {
		return nil
	}
	return checkImportedElsewhere(s.File, "")
}

// CheckDataDir returns an error if a file was imported into a different data directory.
func CheckDataDir(file, dataDir string) error {
	dir, err := filepath.Abs(dataDir)
	if _, missing := os.Stat(file); missing != nil || err != nil {
		return err
	}
	return checkImportedElsewhere(file, dir)
}

// checkImportedElsewhere returns an error if a file has a receipt, unless that names dir.
func checkImportedElsewhere(file, dir string) error {
	text, err := os.ReadFile(file + receiptSuffix)
	if errors.Is(err, fs.ErrNotExist) || string(text) == dir+"\n" {
		return nil
	} else if err != nil {
		return err
	}
	return fmt.Errorf("%s was already imported into the data directory %.300q, and lacks all later changes; start with that data (--data) or restore a backup, "+
		"or delete %s to import the file again", file, bytes.TrimSpace(text), file+receiptSuffix)
}

func (s *Setup) writeReceipt(db *userdb.DB) {
	path := s.File + receiptSuffix
	if _, err := os.Stat(path); s.DataDir == "" || !db.Durable() || err == nil {
		return
	}
	dir, err := filepath.Abs(s.DataDir)
	if err == nil {
		err = wholefile.Replace(path, []byte(dir+"\n"), wholefile.Own)
	}
	if err != nil {
		s.Logger.Warn("cannot record the import next to the dynamic security file; a start with an empty data directory would bring deleted clients back",
			"err", err, "cure", "remove the imported file, or make its directory writable")
	}
}
