package manage

import (
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const listenersPath = "/config/listeners"

func listenerPath(id string) string { return listenersPath + "/" + url.PathEscape(id) }

func newListeners(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("listeners", "List, add and change listeners, such as one for TLS", "", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, "ID", "PROTOCOL", "ADDRESS", "CLIENTS", "CERTIFICATE", "SOURCE", "WHO MAY CONNECT")
			return printList(ctx, api, listenersPath, t, func(l *apitypes.ConfigListener) []string {
				if !l.Open {
					l.Address += " (not open)"
				}
				return []string{l.ID, l.Protocol, l.Address, strconv.Itoa(l.Clients), l.Certificate, l.Source, l.Access}
			})
		})
	cmd.Example = "  linnet listeners\n  linnet listeners add secure protocol=tls address=:8883"
	cmd.AddCommand(newShowListener(std), newEditListener(std, true), newEditListener(std, false), newDeleteListener(std))
	return cmd
}

func newShowListener(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("show NAME", "Show the settings of a listener that are not defaults", "", f, 1, 1, func(ctx context.Context, api *apiClient, args []string) error {
		var list apitypes.ConfigListenerList
		if err := api.call(ctx, http.MethodGet, listenersPath, nil, nil, &list); err != nil {
			return err
		}
		i := slices.IndexFunc(list.Listeners, func(l apitypes.ConfigListener) bool { return l.ID == args[0] })
		if i < 0 {
			return fmt.Errorf("%q was not found; see \"linnet listeners list\"", args[0])
		}
		l := &list.Listeners[i]
		if f.json {
			return printJSON(std.Out, l)
		}
		l.Settings["protocol"] = l.Protocol
		t := newTable(std.Out, false, "SETTING", "VALUE")
		for _, key := range slices.Sorted(maps.Keys(l.Settings)) {
			if err := t.row(nil, key, textfile.Excerpt(l.Settings[key], 100)); err != nil {
				return err
			}
		}
		defer cli.Eprintf(std.Err, "%s", coveredHosts(l))
		return t.flush()
	})
}

const listenerKeysHelp = "\"linnet config doc listeners\" lists the keys. Separate the items of a list with\n" +
	"commas. An empty value removes a setting. If the change would disconnect clients,\nthe command asks first. If it drops a name, the chain or the issuer of the\n" +
	"certificate, a terminal is asked too, and a script gets a warning."

func newEditListener(std cli.Streams, isNew bool) *cobra.Command {
	f, files := &apiFlags{}, map[string]*string{"tls.cert_pem": new(string), "tls.key_pem": new(string)}
	use, short, long := "set NAME KEY=VALUE...", "Change a listener", "Change a listener. This takes effect immediately, and is saved.\n\n"
	if isNew {
		use, short = "add NAME KEY=VALUE...", "Add a listener"
		long = "Add a listener. This takes effect immediately, and is saved.\n\n" +
			"A TLS listener gets its certificate from the broker's own CA, unless you set\n" +
			"tls.acme.domains, or pass --cert and --key. It accepts both passwords and the\n" +
			"device certificates from \"linnet certs add\".\n\n"
	}
	cmd := apiCommand(use, short, long+listenerKeysHelp, f, 1, math.MaxInt, func(ctx context.Context, api *apiClient, args []string) error {
		settings, err := listenerSettings(std, args, files)
		if err != nil {
			return err
		}
		method, path, in, verb := http.MethodPatch, listenerPath(args[0]), map[string]any{"settings": settings}, "changed"
		if isNew {
			method, path, in["id"], verb = http.MethodPost, listenersPath, args[0], "added"
		}
		var l apitypes.ConfigListener
		if err := api.callAsking(ctx, method, path, in, &l); err != nil {
			return err
		}
		if f.json {
			return printJSON(std.Out, l)
		}
		return std.Print(fmt.Sprintf("listener %s %s: %s\n", printable(l.ID), verb, printable(l.Protocol+" "+l.Address)) + coveredHosts(&l) + listenerNextSteps(&l, isNew) +
			copiedCertificateNote(settings) + anonymousNextSteps(ctx, api, &l))
	})
	cmd.Flags().StringVar(files["tls.cert_pem"], "cert", "", "send this PEM `file` as the listener's certificate, with its intermediate certificates")
	cmd.Flags().StringVar(files["tls.key_pem"], "key", "", "send this PEM `file` as the certificate's private key")
	asking(cmd)
	if cmd.Example = "  linnet listeners set secure tls.verify_client=required\n  linnet listeners set secure --cert renewed.pem --key renewed.key"; isNew {
		cmd.Example = "  linnet listeners add secure protocol=tls address=:8883\n" +
			"  linnet listeners add public protocol=tls tls.acme.domains=mqtt.example.com\n" +
			"  linnet listeners add legacy address=:1884 anonymous=everybody\n" +
			"  linnet listeners add web protocol=wss --cert fullchain.pem --key privkey.pem"
	}
	return cmd
}

// listenerSettings returns the settings that follow the name, and the contents of the files, which are given by their settings.
func listenerSettings(std cli.Streams, args []string, files map[string]*string) (map[string]string, error) {
	usage := cli.Usagef("pass a name, then settings as KEY=VALUE, for example: linnet listeners add secure protocol=tls address=:8883")
	if strings.Contains(args[0], "=") || slices.ContainsFunc(args[1:], func(arg string) bool { return !strings.Contains(arg, "=") }) {
		return nil, usage
	}
	settings, err := settingValues(std, args[1:])
	if err != nil {
		return nil, err
	}
	for _, key := range []string{"cert", "key", "certificate", "certfile", "keyfile", "cert_file", "key_file", "tls.cert", "tls.key"} {
		if _, given := settings[key]; given {
			return nil, cli.Usagef("%s: unknown setting; to install your own certificate, pass --cert FILE and --key FILE", key)
		}
	}
	for key, file := range files {
		if *file == "" {
			continue
		}
		text, err := textfile.ReadUnchecked(*file)
		if err != nil {
			return nil, err
		}
		if err := pemfile.CheckIntact(text); err != nil {
			cli.Eprintf(std.Err, "linnet: warning: %s: %v\n", *file, err)
		}
		if settings[key] = pemfile.Only(text, key == "tls.key_pem"); settings[key] == "" {
			return nil, fmt.Errorf("%s does not have the expected content; --cert needs certificates and --key a private key, both in PEM", *file)
		}
	}
	if len(settings) == 0 {
		return nil, usage
	}
	return settings, nil
}

func coveredHosts(l *apitypes.ConfigListener) string {
	if len(l.Hosts) == 0 {
		return ""
	}
	return "The certificate is valid for: " + printableText(strings.Join(l.Hosts, ", ")) + "\n"
}

func listenerNextSteps(l *apitypes.ConfigListener, isNew bool) (text string) {
	switch {
	case !isNew:
		return ""
	case l.Certificate == "internal_ca":
		text = "Clients need the broker's CA certificate: linnet certs ca > ca.pem\nBack up the CA before devices depend on it: linnet backup --output FILE\n"
	case l.Certificate == "acme":
		text = "The broker is ordering its certificate; linnet status shows the result.\n"
	}
	if l.Settings["tls.internal_ca"] == "true" && l.Settings["tls.identity"] != "" {
		text += "To give a device its own certificate: linnet certs add NAME --out DIR\n"
	}
	return text
}

func copiedCertificateNote(settings map[string]string) string {
	if settings["tls.cert_pem"] == "" {
		return ""
	}
	return "The broker has stored a copy, and does not read the file again. After each renewal, run: linnet listeners set NAME --cert FILE --key FILE\n"
}

// anonymousNextSteps explains how to give permissions to a listener's anonymous clients, if the user database gives them none.
func anonymousNextSteps(ctx context.Context, api *apiClient, l *apitypes.ConfigListener) string {
	if l.Anonymous != config.Everybody && l.Anonymous != config.Loopback {
		return ""
	}
	var s userdb.Settings
	err := api.call(ctx, http.MethodGet, databaseSettingsPath, nil, nil, &s) // fails without a database
	hasPermissions := s.AnonymousGroup != "" || s.CommonGroup != "" || s.Defaults.Publish || s.Defaults.Subscribe
	if err != nil || hasPermissions {
		return ""
	}
	return "Clients without a username can connect, but the user database gives them no topics. To allow some:\n" +
		"  linnet roles add anonymous --publish 'legacy/#' --subscribe 'legacy/#'\n" +
		"  linnet groups add anonymous --role anonymous\n" +
		"  linnet users settings --anonymous-group anonymous\n"
}

func newDeleteListener(std cli.Streams) *cobra.Command {
	cmd := apiCommand("delete NAME", "Delete a listener", "Delete a listener. If it has clients, the command asks first.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			if err := api.callAsking(ctx, http.MethodDelete, listenerPath(args[0]), nil, nil); err != nil {
				return err
			}
			cli.Eprintf(std.Err, "deleted listeners/%s\n", printable(args[0]))
			return nil
		})
	return asking(cmd)
}
