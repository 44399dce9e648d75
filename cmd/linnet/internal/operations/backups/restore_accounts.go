package backups

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/rest"
)

// keepAccountBindings carries over which tenant each account belongs to, because the accounts stay in the configuration.
// Otherwise an account could enter a restored tenant that has its tenant's name, but is an earlier customer.
func (a *archiveRestoration) keepAccountBindings() {
	const entry = dataArea + datadir.KeysFile
	var merged []byte
	current, err := a.data.root.ReadFile(datadir.KeysFile)
	if err == nil {
		merged, err = mergeAccountBindings(a.files[entry], current)
	}
	if merged != nil {
		a.files[entry] = merged
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // damage may be the reason for the restore
		a.reportf("Warning: cannot read %s (%v); check that each account in admin.users belongs to the restored tenant that it names.", datadir.KeysFile, err)
	}
}

// mergeAccountBindings returns the archived key file with the bindings of the current one, or nil if that has none.
func mergeAccountBindings(archived, current []byte) ([]byte, error) {
	type entry = map[string]any
	var keys, bindings []entry
	err := json.Unmarshal(current, &bindings)
	if archived != nil {
		err = cmp.Or(err, json.Unmarshal(archived, &keys))
	}
	idOf := func(e entry) string { id, _ := e["id"].(string); return id }
	bindings = slices.DeleteFunc(bindings, func(e entry) bool { return !strings.HasPrefix(idOf(e), rest.AccountEntryPrefix) })
	if err != nil || len(bindings) == 0 {
		return nil, err
	}
	replaced := make(map[string]bool, len(bindings))
	for _, e := range bindings {
		replaced[idOf(e)] = true
	}
	keys = slices.DeleteFunc(keys, func(e entry) bool { return replaced[idOf(e)] })
	return json.MarshalIndent(append(keys, bindings...), "", "  ")
}
