package rest

import (
	"context"

	"github.com/linnetmq/linnet/internal/restext"
)

func (f *hotFile) ReadList(string) restext.ConfigEntries {
	return restext.ConfigEntries{File: "linnet.yaml", Entries: []restext.ConfigEntry{{Name: "hot", Text: f.text}}}
}

func (f *hotFile) ChangeEntry(_ string, c restext.EntryChange) (string, []string, error) {
	name, err := f.Change(RuleChange(c))
	return name, []string{"mqtt.password"}, err
}

func (f *hotFile) TestEntry(context.Context, string, restext.EntryChange, bool) (restext.ConfigEntryTest, error) {
	return restext.ConfigEntryTest{OK: true, Detail: "Connected."}, f.err
}
