package manage

import (
	"context"
	"errors"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// asker shows the effects that the broker reports for a change, and asks whether to make it.
//
// A terminal is asked about every effect. A script is asked only about those that the command insists on, and reads the
// answer from standard input. With --yes, nobody is asked.
type asker struct {
	std     cli.Streams
	enabled bool // the command has --yes; see asking
	yes     bool

	insistsOn   []apitypes.EffectCode
	alwaysShows bool // the effects are printed even if nobody is asked

	header string // the apitypes.ConfirmHeader for the change in progress, if any
}

// asking makes a command ask before its changes, and adds --yes.
func asking(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
	return cmd
}

func newAsker(cmd *cobra.Command) *asker {
	yes, err := cmd.Flags().GetBool("yes")
	return &asker{std: cli.Streams{In: cmd.InOrStdin(), Err: cmd.ErrOrStderr()}, enabled: err == nil, yes: yes}
}

// insistOn makes the following changes ask about some effects even in a script.
func (c *apiClient) insistOn(codes ...apitypes.EffectCode) { c.asker.insistsOn = codes }

func (a *asker) isInteractive() bool {
	_, isTerminal := a.std.Terminal()
	return isTerminal && !a.yes
}

// confirmed calls request, which sends one change, and repeats it as long as the broker has a question that is answered with yes.
func (c *apiClient) confirmed(request func() error) error {
	a := c.asker
	if !a.enabled {
		return request()
	}
	defer func() { a.header = "" }()
	if a.isInteractive() || a.alwaysShows || !a.yes && a.insistsOn != nil {
		a.header = apitypes.ConfirmEffects
	}
	for {
		err := request()
		e, ok := errors.AsType[*apiError](err)
		if !ok || e.code != apitypes.CodeUnconfirmed {
			return err
		}
		if err := a.ask(e.effects); err != nil {
			return err
		}
		a.header = e.confirmation
	}
}

// ask returns an error unless the effects are accepted.
func (a *asker) ask(effects []apitypes.Effect) error {
	isRequired := a.header == "" // the broker insists
	asks := a.isInteractive() || !a.yes && (isRequired || slices.ContainsFunc(effects, func(e apitypes.Effect) bool { return slices.Contains(a.insistsOn, e.Code) }))
	for i := range effects {
		cli.Eprintf(a.std.Err, "%s\n", printableText(effects[i].Text))
	}
	switch {
	case !asks:
		return nil
	case slices.ContainsFunc(effects, func(e apitypes.Effect) bool { return e.Kind == apitypes.KindDelete }):
		return confirm(a.std, "Continue?")
	case !a.std.Confirm("Continue?"):
		return errors.New("nothing was changed; use --yes to continue without confirmation")
	}
	return nil
}

// callAsking is like call, for the changes that even a script must confirm if they disconnect clients.
func (c *apiClient) callAsking(ctx context.Context, method, path string, in, out any) error {
	if c.asker.yes {
		return c.call(ctx, method, path, url.Values{"disconnect": {"true"}}, in, out)
	}
	return c.call(ctx, method, path, nil, in, out)
}
