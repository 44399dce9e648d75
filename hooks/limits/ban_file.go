package limits

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/wholefile"
)

// banIndent begins each line of a ban in the file.
const banIndent = "    "

// OpenBans reads the list from a JSON file, which is created by the first ban if
// it does not exist.
func OpenBans(path string) (*Bans, error) {
	b := &Bans{path: path}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return b, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read bans: %w", err)
	}
	var content struct {
		Bans []Ban `json:"bans"`
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&content); err != nil {
		return nil, fmt.Errorf("read bans: %s: %w", path, err)
	}
	for i := range content.Bans {
		if err := b.put(content.Bans[i]); err != nil {
			return nil, fmt.Errorf("read bans: %s: ban %d: %w", path, i+1, err)
		}
	}
	return b, nil
}

// write returns once the caller's change is in the file, if the list has one. Concurrent changes share a write.
func (b *Bans) write() error {
	if b.path == "" {
		return nil
	}
	change := b.changes.Add(1)
	b.writing.Lock()
	defer b.writing.Unlock()
	if change <= b.saved {
		return nil
	}
	included, now := b.changes.Load(), time.Now()
	b.mu.Lock()
	b.inFile = slices.DeleteFunc(b.inFile, func(e *banEntry) bool { return e.removed || !e.active(now) })
	entries := b.inFile // until the next write, others only append to it
	b.mu.Unlock()

	b.text = append(b.text[:0], "{\n  \"bans\": ["...)
	for i, e := range entries {
		if i > 0 {
			b.text = append(b.text, ',')
		}
		b.text = append(append(b.text, "\n"+banIndent...), e.text...)
	}
	b.text = append(b.text, "\n  ]\n}\n"...)
	if err := wholefile.Replace(b.path, b.text, wholefile.Own); err != nil {
		return fmt.Errorf("write bans: %w", err)
	}
	b.saved = included
	return nil
}
