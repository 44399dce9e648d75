package bridges

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Tester previews bridges that need not be saved, and sends test messages.
type Tester struct {
	// Draft validates a change as saving would, and returns the bridge with its saved secrets.
	Draft func(rest.EntryChange) (config.Bridge, error)
	// MaySend returns an error if the API must not send messages with settings of its own.
	MaySend func() error
	Bridges *Set
	Rules   *Rules
}

type testAPI struct {
	Tester
	host rest.Host
}

// Manage adds the operations to the API's options.
func (t Tester) Manage(o *rest.Options) {
	o.AddRoutes("bridges", func(h rest.Host) {
		a := &testAPI{t, h}
		huma.Register(h.API, a.operation("previewBridge", "/config/bridges/preview", "Show what a bridge would send, without saving it or connecting"), a.preview)
		huma.Register(h.API, a.operation("sendTestMessage", "/config/bridges/send", "Send one message to the target of a bridge, without saving the bridge"), a.send)
	})
}

func (a *testAPI) operation(id, path, summary string) huma.Operation {
	op := a.host.Describe(id, http.MethodPost, path, summary)
	op.Errors = append(op.Errors, http.StatusBadRequest, http.StatusNotFound, http.StatusConflict, http.StatusUnsupportedMediaType)
	return op
}

type body[T any] struct{ Body T }

func draftProblem(err error) error {
	switch {
	case errors.Is(err, rest.ErrNoEntry):
		return huma.Error404NotFound(err.Error())
	case errors.Is(err, rest.ErrBadEntry):
		return rest.Invalid(err)
	}
	return huma.Error409Conflict(err.Error())
}

// BridgeDraft is a bridge as it would be saved. It is exported because huma ignores unexported embedded types.
type BridgeDraft struct {
	Text     string `json:"text" minLength:"1" maxLength:"65536" doc:"The bridge in YAML."`
	Replaces string `json:"replaces,omitempty" maxLength:"64" doc:"The name of the bridge that is being edited. Omit for a new one."`
}

type bridgePreviewRequest struct {
	BridgeDraft
	Message *apitypes.RuleMessage `json:"message,omitempty" doc:"Default: the latest matching message that is retained, was seen by a rule, or arrives within listen_seconds."`
	Listen  int                   `json:"listen_seconds,omitempty" minimum:"0" maximum:"8"`
}

type bridgePreview struct {
	Filters []string               `json:"filters" nullable:"false" doc:"The topic filters whose messages the bridge forwards."`
	Message *apitypes.RuleMessage  `json:"message,omitempty" doc:"Omitted, as is output, if no message was found."`
	Output  *apitypes.BridgeOutput `json:"output,omitempty"`
}

func (a *testAPI) preview(ctx context.Context, in *body[bridgePreviewRequest]) (*body[bridgePreview], error) {
	a.host.SkipAudit(ctx)
	b, err := a.Draft(rest.EntryChange{Name: in.Body.Replaces, Text: in.Body.Text})
	if err != nil {
		return nil, draftProblem(err)
	}
	if b, err = b.WithoutSavedSecrets(in.Body.Text); err != nil {
		return nil, rest.Invalid(err)
	}
	p, err := a.Bridges.newPreviewer(&b)
	if err != nil {
		return nil, rest.Invalid(err)
	}
	out := bridgePreview{Filters: append([]string{}, p.Filters...), Message: in.Body.Message}
	if out.Message == nil && len(p.Filters) > 0 {
		if samples := a.Rules.Samples(ctx, p.Filters, in.Body.Listen); len(samples) > 0 {
			out.Message = &samples[len(samples)-1]
		}
	}
	if out.Message != nil {
		out.Output = new(p.Output(out.Message))
	}
	return &body[bridgePreview]{out}, nil
}

type testMessageRequest struct {
	Text     string               `json:"text,omitempty" maxLength:"65536" doc:"The bridge in YAML. Omit to use the saved settings, which may name files."`
	Replaces string               `json:"replaces,omitempty" maxLength:"64" doc:"The name of the saved bridge. Omit for a new one."`
	Message  apitypes.RuleMessage `json:"message"`
}

const sendTimeout = 20 * time.Second

func (a *testAPI) send(ctx context.Context, in *body[testMessageRequest]) (*body[apitypes.ConfigEntryTest], error) {
	if err := a.MaySend(); err != nil {
		return nil, draftProblem(err)
	}
	b, masked, err := a.bridgeFor(&in.Body)
	if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	detail, err := a.Bridges.sendTest(limited, b, &in.Body.Message)
	if err != nil {
		detail = err.Error()
	}
	a.host.Audit(ctx, slog.String("bridge", b.Name), slog.String("settings", masked), slog.String("topic", in.Body.Message.Topic), slog.Bool("accepted", err == nil))
	return &body[apitypes.ConfigEntryTest]{apitypes.ConfigEntryTest{OK: err == nil, Detail: detail}}, nil
}

// bridgeFor returns the bridge that a test message is for, and the request's settings for the audit log.
func (t Tester) bridgeFor(in *testMessageRequest) (b config.Bridge, masked string, err error) {
	if in.Text == "" {
		saved := t.Bridges.named(in.Replaces)
		if saved == nil {
			return b, "", huma.Error404NotFound(rest.ErrNoBridge.Error())
		}
		return saved.config, "", nil
	}
	if b, err = t.Draft(rest.EntryChange{Name: in.Replaces, Text: in.Text}); err != nil {
		return b, "", draftProblem(err)
	}
	if masked, err = maskedBridge(in.Text); err != nil {
		return b, "", rest.Invalid(err)
	}
	return b, masked, nil
}

func maskedBridge(text string) (string, error) {
	entry, err := config.BridgeList.Single(text)
	if err != nil {
		return "", err
	}
	return entry.Masked(0)
}
