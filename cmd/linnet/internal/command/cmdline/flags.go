package cmdline

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/duration"
)

// DurationVar defines a duration flag. Unlike pflag's, it accepts days, as the configuration does.
func DurationVar(flags *pflag.FlagSet, p *time.Duration, name string, value time.Duration, usage string) {
	*p = value
	flags.Var((*duration.Flag)(p), name, usage)
}

// SecondsVarP defines a flag for a number of seconds, which can also be written as a duration.
func SecondsVarP[N int | int64](flags *pflag.FlagSet, p *N, name, shorthand string, value N, usage string) {
	*p = value
	flags.VarP(seconds[N]{p}, name, shorthand, usage)
}

type seconds[N int | int64] struct{ n *N }

// Set parses the value. The caller checks its range.
func (s seconds[N]) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 64)
	if d, ok := duration.Parse(text); ok && d%time.Second == 0 {
		n, err = int64(d/time.Second), nil
	}
	if err != nil || int64(N(n)) != n {
		return errors.New("use a whole number of seconds, or a duration such as 30s, 1h30m or 7d")
	}
	*s.n = N(n)
	return nil
}

// String formats the value as a number of seconds.
func (s seconds[N]) String() string { return strconv.FormatInt(int64(*s.n), 10) }

// Type returns the name of the underlying type.
func (s seconds[N]) Type() string {
	if _, wide := any(s.n).(*int64); wide {
		return "int64"
	}
	return "int"
}

// APIFlag is the annotation of the flags that all commands of the management API have in common.
const APIFlag = "linnet_api_flag"

// FuncText is the value of a string flag that was released with the type of a function flag.
type FuncText string

// Set stores the text.
func (t *FuncText) Set(text string) error {
	*t = FuncText(text)
	return nil
}

// String returns the text.
func (t *FuncText) String() string { return string(*t) }

// Type returns the released type.
func (*FuncText) Type() string { return "func" }

// selectors are the flags of the management commands that narrow what a command applies to.
var selectors = []string{
	"client", "filter", "group", "ip", "listener", "network", "publisher", "role", "search", "serial", "tenant", "topic", "username",
}

// selectingArguments are the optional arguments, as in a usage line, that narrow what a command applies to.
var selectingArguments = []string{"[CLIENT]", "[CLIENT...]", "[FILTER]", "[ID...]", "[TOPIC]"}

// CheckSelectors refuses an empty value for a flag or an argument that selects. Ignoring such a value, which usually comes
// from an unset variable, would select everything.
func CheckSelectors(cmd *cobra.Command, args []string) error {
	flags := cmd.Flags()
	if flags.Lookup("api") == nil || flags.Lookup("action") != nil { // these describe a client, whose username can be empty
		return nil
	}
	for _, name := range selectors {
		f := flags.Lookup(name)
		if f == nil {
			continue
		}
		_, isText := f.Value.(*FuncText)
		isString := isText || f.Value.Type() == "string" // the flags that set or clear a field of a user are functions
		if isString && f.Changed && f.Value.String() == "" {
			return cli.Usagef("flag --%s is empty; give it a value, or omit it", name)
		}
	}
	return checkSelectingArguments(cmd, args)
}

func checkSelectingArguments(cmd *cobra.Command, args []string) error {
	usage := strings.Fields(cmd.Use)
	for i, arg := range args {
		name := usage[min(i+1, len(usage)-1)] // the last one may repeat
		switch {
		case arg == "" && slices.Contains(selectingArguments, name):
			return cli.Usagef("argument %s is empty; give it a value, or omit it", strings.Trim(name, "[.]"))
		case arg == "tenant=" && cmd.Name() == "add" && name == "KEY=VALUE...": // with set, it removes the setting
			return cli.Usagef("setting tenant is empty; give it a value, or omit it")
		}
	}
	return nil
}

// FlagUsages formats flags for a help text, without defaults that are zero.
func FlagUsages(flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		c := *f
		if c.DefValue == "0s" { // pflag omits it only for its own duration type
			c.DefValue = "0"
		}
		shown.AddFlag(&c)
	})
	return shown.FlagUsages()
}
