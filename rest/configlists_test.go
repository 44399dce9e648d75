package rest

import (
	"context"

	"github.com/linnetmq/linnet/rest/apitypes"
)

func (f *hotFile) ReadList(string) apitypes.ConfigEntries {
	return apitypes.ConfigEntries{File: "linnet.yaml", Entries: []apitypes.ConfigEntry{{Name: "hot", Text: f.text}}}
}

func (f *hotFile) ChangeEntry(_ string, c EntryChange) (string, []string, error) {
	name, err := f.Change(c)
	return name, []string{"mqtt.password"}, err
}

func (f *hotFile) TestEntry(context.Context, string, EntryChange, bool) (apitypes.ConfigEntryTest, error) {
	return apitypes.ConfigEntryTest{OK: true, Detail: "Connected."}, f.err
}
