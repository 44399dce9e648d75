package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// configListAPI implements the operations that edit the bridges or the histories.
type configListAPI struct {
	file      ListFile // may be nil
	list      string   // its key in the file
	one, many string   // for operation IDs
}

type configEntryText struct {
	Text string `json:"text" minLength:"1" maxLength:"65536" doc:"One entry of the list in YAML, with or without the leading dash. *** keeps a saved secret, unless the target's address changes."`
}

type addEntryInput struct{ Body configEntryText }

type changeEntryInput struct {
	RuleInput
	Body configEntryText
}

type testEntryInput struct {
	Body struct {
		Text         string `json:"text" minLength:"1" maxLength:"65536" doc:"The entry in YAML, as it would be saved."`
		Replaces     string `json:"replaces,omitempty" maxLength:"64" doc:"The name of the entry that is being edited. Omit for a new one."`
		ValidateOnly bool   `json:"validate_only,omitempty" doc:"Do not connect to the target of a bridge."`
	}
}

func (api *configListAPI) register(a huma.API) {
	const about = "The change applies at once, and is stored with the broker's data. The configuration file is not modified."
	one, many := strings.ToLower(api.one), strings.ToLower(api.many)
	path, problems := "/config/"+many, []int{http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable}
	entry := &editable{version: func(ctx huma.Context) (string, error) {
		if found := api.entry(ctx.Param("name")); found != nil {
			return versionOf(found.Text)
		}
		return "", nil
	}}
	register(a, operation{
		id: "listWritten" + api.many, method: http.MethodGet, path: path, scope: apitypes.ScopeAdmin, tag: api.list,
		summary: "List the " + many + " as YAML",
	}, func(context.Context, *struct{}) (*body[apitypes.ConfigEntries], error) {
		return respond(api.entries()), nil
	})
	register(a, operation{
		id: "add" + api.one, method: http.MethodPost, path: path, scope: apitypes.ScopeAdmin, tag: api.list, asks: true,
		summary: "Add a " + one, description: about, status: http.StatusCreated, errors: []int{http.StatusConflict, http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *addEntryInput) (*body[apitypes.ConfigEntry], error) {
		entry.mu.Lock()
		defer entry.mu.Unlock()
		return api.change(ctx, EntryChange{Text: in.Body.Text})
	})
	register(a, operation{
		id: "change" + api.one, method: http.MethodPatch, path: path + "/{name}", scope: apitypes.ScopeAdmin, tag: api.list, edits: entry, asks: true,
		summary: "Change a " + one, description: about, errors: problems,
	}, func(ctx context.Context, in *changeEntryInput) (*body[apitypes.ConfigEntry], error) {
		return api.change(ctx, EntryChange{Name: in.Name, Text: in.Body.Text})
	})
	register(a, operation{
		id: "remove" + api.one, method: http.MethodDelete, path: path + "/{name}", scope: apitypes.ScopeAdmin, tag: api.list, edits: entry, asks: true,
		summary: "Remove a " + one + " from the configuration", description: about + " Its messages stay in the store.", errors: problems,
	}, func(ctx context.Context, in *RuleInput) (*struct{}, error) {
		_, err := api.change(ctx, EntryChange{Name: in.Name, Delete: true})
		return nil, err
	})
	register(a, operation{
		id: "test" + api.one, method: http.MethodPost, path: path + "/test", scope: apitypes.ScopeAdmin, tag: api.list,
		summary: "Test a " + one + " without saving it", errors: problems,
	}, api.test)
}

const noListFile = "this server does not load its configuration from a file"

func (api *configListAPI) entries() apitypes.ConfigEntries {
	all := apitypes.ConfigEntries{ReadOnly: noListFile}
	if api.file != nil {
		all = api.file.ReadList(api.list)
	}
	all.Entries = append([]apitypes.ConfigEntry{}, all.Entries...)
	for i := range all.Entries {
		version, _ := versionOf(all.Entries[i].Text) // strings always encode
		all.Entries[i].ETag = `"` + version + `"`
	}
	return all
}

// entry returns the entry with a name, or nil.
func (api *configListAPI) entry(name string) *apitypes.ConfigEntry {
	for _, e := range api.entries().Entries {
		if e.Name == name {
			return &e
		}
	}
	return nil
}

// change applies a change, and adds the old and the new text to the audit log, both without secrets.
func (api *configListAPI) change(ctx context.Context, c EntryChange) (*body[apitypes.ConfigEntry], error) {
	if api.file == nil {
		return nil, huma.Error409Conflict(noListFile)
	}
	if before := api.entry(c.Name); before != nil {
		addAudit(ctx, slog.String("before", before.Text))
	}
	if err := confirmEntryChange(ctx, api.file, api.list, c); err != nil {
		return nil, err
	}
	var tested apitypes.ConfigEntryTest
	if !c.Delete {
		tested, _ = api.file.TestEntry(ctx, api.list, c, false) // ChangeEntry reports errors
	}
	name, discarded, err := api.file.ChangeEntry(api.list, c)
	if err != nil || c.Delete {
		return nil, fileProblem(err)
	}
	after := api.entry(name)
	if after == nil {
		return nil, huma.Error409Conflict("the file was modified concurrently; read it again")
	}
	after.Discarded, after.Warnings = discarded, tested.Warnings
	addAudit(ctx, slog.String("after", after.Text))
	return respond(*after), nil
}

func (api *configListAPI) test(ctx context.Context, in *testEntryInput) (*body[apitypes.ConfigEntryTest], error) {
	if api.file == nil {
		return nil, huma.Error409Conflict(noListFile)
	}
	ctx, cancel := context.WithTimeout(ctx, bridgeTryTimeout)
	defer cancel()
	result, err := api.file.TestEntry(ctx, api.list, EntryChange{Name: in.Body.Replaces, Text: in.Body.Text}, !in.Body.ValidateOnly)
	return respond(result), fileProblem(err)
}

// fileProblem converts an error from editing the configuration file to a response.
func fileProblem(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrNoRule), errors.Is(err, ErrNoEntry):
		return huma.Error404NotFound(err.Error())
	case errors.Is(err, ErrNotReplicated):
		return huma.Error503ServiceUnavailable(err.Error())
	case errors.Is(err, ErrBadRule), errors.Is(err, ErrBadEntry):
		return Invalid(err)
	}
	return huma.Error409Conflict(err.Error())
}
