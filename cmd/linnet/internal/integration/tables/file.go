package tables

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
)

var (
	errYAML     = errors.New("YAML tables are not supported; convert the file to JSON or CSV")
	errWorkbook = errors.New("spreadsheet workbooks are not supported; save the file as CSV in UTF-8")
)

// readFile reads JSON if the file is named .json or begins like JSON, else CSV. A mounted file often has no extension.
func readFile(c *config.Table) (*rows, error) {
	if info, err := os.Stat(c.File); err == nil && info.Size() > maxBytes {
		return nil, textfile.About(fmt.Errorf("%s: %w", c.File, errLarge), c.File)
	}
	extension := strings.ToLower(filepath.Ext(c.File))
	text, err := textfile.Read(c.File)
	if _, isBinary := errors.AsType[*textfile.Error](err); isBinary && slices.Contains([]string{".xlsx", ".xls", ".ods", ".numbers"}, extension) {
		return nil, textfile.About(fmt.Errorf("%s: %w", c.File, errWorkbook), c.File)
	} else if err != nil {
		return nil, err
	}
	found := newRows()
	switch rest := bytes.TrimSpace(text); {
	case extension == ".json", len(rest) > 0 && (rest[0] == '{' || rest[0] == '['):
		err = readJSON(found, text, c.Key)
	case extension == ".yaml" || extension == ".yml":
		err = errYAML
	default:
		err = readCSV(found, text, c)
	}
	if err != nil {
		return nil, textfile.About(fmt.Errorf("%s: %w", c.File, err), c.File)
	}
	return found, nil
}
