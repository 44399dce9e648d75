package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// RuleFile is the file that contains the rules. It is safe for concurrent use.
type RuleFile interface {
	// Read returns the rules currently in the file. ETag need not be set.
	Read() apitypes.WrittenRules
	// Change writes and applies a change, and returns the rule's resulting name. The error is ErrNoRule,
	// ErrBadRule, or an explanation of why the file cannot be changed.
	Change(EntryChange) (name string, err error)
}

// Errors of a RuleFile.
var (
	ErrNoRule  = errors.New("the configuration has no such rule")
	ErrBadRule = errors.New("the rule cannot be saved")
)

// RuleInput names a rule. It is exported for the same reason as PageInput.
type RuleInput struct {
	Name string `path:"name" minLength:"1" maxLength:"64"`
}

type addRuleInput struct {
	Body struct {
		Text    string `json:"text" minLength:"1" maxLength:"65536" doc:"One entry of the rules list in YAML, with or without the leading dash."`
		Enabled *bool  `json:"enabled,omitempty" nullable:"false" doc:"Default: the value in text."`
	}
}

type changeRuleInput struct {
	RuleInput
	Body struct {
		Text    string `json:"text,omitempty" maxLength:"65536" doc:"Replaces the current text and may rename the rule. Omit to leave the text unchanged."`
		Enabled *bool  `json:"enabled,omitempty" nullable:"false" doc:"Default: the value in text."`
	}
}

func (api *ruleAPI) ruleFileOperations(a huma.API) {
	const about = "The change applies at once, and is stored with the broker's data. The configuration file is not modified."
	rule := &editable{version: func(ctx huma.Context) (string, error) {
		if found := api.writtenRule(ctx.Param("name")); found != nil {
			return versionOf(found.Text)
		}
		return "", nil
	}}
	register(a, operation{
		id: "listWrittenRules", method: http.MethodGet, path: "/config/rules", scope: apitypes.ScopeAdmin, tag: "rules",
		summary: "List the rules as YAML",
	}, func(context.Context, *struct{}) (*body[apitypes.WrittenRules], error) {
		return respond(api.writtenRules()), nil
	})
	register(a, operation{
		id: "addRule", method: http.MethodPost, path: "/config/rules", scope: apitypes.ScopeAdmin, tag: "rules", asks: true,
		summary: "Add a rule", description: about, status: http.StatusCreated, errors: []int{http.StatusConflict, http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *addRuleInput) (*body[apitypes.WrittenRule], error) {
		rule.mu.Lock()
		defer rule.mu.Unlock()
		return api.changeRule(ctx, EntryChange{Text: in.Body.Text, Enabled: in.Body.Enabled})
	})
	register(a, operation{
		id: "changeRule", method: http.MethodPatch, path: "/config/rules/{name}", scope: apitypes.ScopeAdmin, tag: "rules", edits: rule, asks: true,
		summary: "Change, enable or disable a rule", description: about, errors: []int{http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *changeRuleInput) (*body[apitypes.WrittenRule], error) {
		return api.changeRule(ctx, EntryChange{Name: in.Name, Text: in.Body.Text, Enabled: in.Body.Enabled})
	})
	register(a, operation{
		id: "deleteRule", method: http.MethodDelete, path: "/config/rules/{name}", scope: apitypes.ScopeAdmin, tag: "rules", edits: rule, asks: true,
		summary: "Delete a rule", description: about, errors: []int{http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable},
	}, func(ctx context.Context, in *RuleInput) (*struct{}, error) {
		_, err := api.changeRule(ctx, EntryChange{Name: in.Name, Delete: true})
		return nil, err
	})
}

const noRuleFile = "this server does not load its rules from a file"

func (api *ruleAPI) writtenRules() apitypes.WrittenRules {
	if api.ruleFile == nil {
		return apitypes.WrittenRules{ReadOnly: noRuleFile, Rules: []apitypes.WrittenRule{}}
	}
	all := api.ruleFile.Read()
	all.Rules = append([]apitypes.WrittenRule{}, all.Rules...)
	for i := range all.Rules {
		version, _ := versionOf(all.Rules[i].Text) // strings always encode
		all.Rules[i].ETag = `"` + version + `"`
	}
	return all
}

// writtenRule returns the rule with the given name, or nil.
func (api *ruleAPI) writtenRule(name string) *apitypes.WrittenRule {
	for _, r := range api.writtenRules().Rules {
		if r.Name == name {
			return &r
		}
	}
	return nil
}

// changeRule applies a change, and adds the old and the new text to the audit log.
func (api *ruleAPI) changeRule(ctx context.Context, c EntryChange) (*body[apitypes.WrittenRule], error) {
	if api.ruleFile == nil {
		return nil, huma.Error409Conflict(noRuleFile)
	}
	if before := api.writtenRule(c.Name); before != nil {
		addAudit(ctx, slog.String("before", before.Text))
	}
	if err := confirmEntryChange(ctx, api.ruleFile, "rules", c); err != nil {
		return nil, err
	}
	name, err := api.ruleFile.Change(c)
	switch {
	case err != nil:
		return nil, fileProblem(err)
	case c.Delete:
		return nil, nil
	}
	after := api.writtenRule(name)
	if after == nil {
		return nil, huma.Error409Conflict("the file was modified concurrently; read it again")
	}
	addAudit(ctx, slog.String("after", after.Text))
	return respond(*after), nil
}
