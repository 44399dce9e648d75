package commands

import (
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
)

// flagAliases maps other brokers' flag names to ours.
var flagAliases = map[string]string{
	"ws": "wsport", "wsp": "wspath", // hmq; comqtt's -ws takes an address, which is read as well
	"conf": "config",                                           // comqtt
	"tcp":  "port",                                             // comqtt: an address, too
	"info": "http",                                             // mochi
	"hp":   "http", "httpport": "http", "unixfilepath": "unix", // later hmq
}

// refusedFlags are flags of other brokers that Linnet does not have, and why.
var refusedFlags = map[string]string{
	"auth-path":       "set the password and ACL files in the access section of a configuration file",
	"quic":            "add a listener with the protocol quic to a configuration file; see docs/guides/quic.md",
	"r":               "Linnet does not use a router; set this node with --cluster and all nodes with --cluster-peers; see docs/scale/cluster.md",
	"router":          "Linnet does not use a router; set this node with --cluster and all nodes with --cluster-peers; see docs/scale/cluster.md",
	"cp":              "use --cluster HOST:PORT, the address at which the other nodes reach this node; see docs/scale/cluster.md",
	"clusterport":     "use --cluster HOST:PORT, the address at which the other nodes reach this node; see docs/scale/cluster.md",
	"node-name":       "a node is identified by its address; use --cluster HOST:PORT; see docs/scale/cluster.md",
	"bind-ip":         "use --cluster HOST:PORT for cluster traffic (see docs/scale/cluster.md), and --host for client connections",
	"gossip-port":     "nodes communicate over a single port, set with --cluster HOST:PORT; see docs/scale/cluster.md",
	"raft-port":       "nodes communicate over a single port, set with --cluster HOST:PORT; see docs/scale/cluster.md",
	"raft-bootstrap":  "not needed; the cluster bootstraps automatically when all nodes in --cluster-peers are up; see docs/scale/cluster.md",
	"raft-log-level":  "use --log-level, which also applies to the cluster",
	"members":         "use --cluster-peers with the --cluster address of each node; see docs/scale/cluster.md",
	"grpc-enable":     "nodes communicate over a single port, set with --cluster HOST:PORT; see docs/scale/cluster.md",
	"grpc-port":       "nodes communicate over a single port, set with --cluster HOST:PORT; see docs/scale/cluster.md",
	"nodes-file-dir":  "use --cluster-peers or the setting cluster.machines; see docs/scale/cluster.md",
	"windowspipename": "named pipes are not supported; use --host 127.0.0.1",
}

// normalizeFlags rewrites arguments in the style of hmq, gmqtt and comqtt into the form that pflag expects.
// Their long flags may have a single dash, and their boolean values may be separate arguments; pflag would
// read -ws 8083 as -w s. Flag values and anything after -- are left alone.
func normalizeFlags(flags *pflag.FlagSet, args []string) ([]string, error) {
	var out []string
	for i := 0; i < len(args); i++ {
		name, value, hasValue, ok := splitFlag(args[i])
		if !ok {
			return append(out, args[i:]...), nil // "--", or an argument that serve refuses
		}
		f := lookupFlag(flags, name)
		if letter := flags.ShorthandLookup(name[:1]); f == nil && letter != nil && len(name) > 1 && name[1] >= '0' && name[1] <= '9' {
			f, value, hasValue = letter, name[1:], true // -p1883
		}
		if f == nil {
			if why := refusedFlags[name]; why != "" {
				return nil, cli.Usagef("flag %s: %s", args[i], why)
			}
			return append(out, args[i:]...), nil // pflag reports it
		}
		if !hasValue && i+1 < len(args) && consumesNext(f, args[i+1]) {
			i++
			value, hasValue = args[i], true
		}
		out = append(out, "--"+f.Name)
		if hasValue {
			out[len(out)-1] += "=" + value
		} else if f.NoOptDefVal == "" {
			return nil, cmdline.NeedsValue(f)
		}
	}
	return out, nil
}

// splitFlag parses "-name", "--name" or "-name=value". ok is false for anything that is not a flag.
func splitFlag(arg string) (name, value string, hasValue, ok bool) {
	name, found := strings.CutPrefix(arg, "-")
	name = strings.TrimPrefix(name, "-")
	name, value, hasValue = strings.Cut(name, "=")
	return name, value, hasValue, found && name != ""
}

// lookupFlag finds a flag by its name, its letter or another broker's name.
func lookupFlag(flags *pflag.FlagSet, name string) *pflag.Flag {
	if ours, ok := flagAliases[name]; ok {
		name = ours
	}
	if len(name) == 1 {
		return flags.ShorthandLookup(name)
	}
	return flags.Lookup(name)
}

// consumesNext reports whether the next argument is the flag's value. A boolean flag consumes it only if it
// is a boolean.
func consumesNext(f *pflag.Flag, next string) bool {
	if f.NoOptDefVal == "" {
		return true
	}
	_, err := strconv.ParseBool(next)
	return err == nil && f.Name != "help"
}
