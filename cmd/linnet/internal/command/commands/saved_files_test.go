package commands

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/test/testcert"
)

// savedForms are the ways in which editors, shells and spreadsheets save a text file.
var savedForms = []struct {
	name, mark, lineEnd string
	utf16               *unicode.Endianness
}{
	{name: "CRLF", lineEnd: "\r\n"},
	{name: "CSV (Macintosh)", lineEnd: "\r"},
	{name: "UTF-8 with a mark", mark: "\ufeff", lineEnd: "\r\n"},
	{name: "PowerShell", mark: "\ufeff", lineEnd: "\r\n", utf16: new(unicode.LittleEndian)},
	{name: "UTF-16 big endian", mark: "\ufeff", lineEnd: "\n", utf16: new(unicode.BigEndian)},
}

const configWithFiles = `# Küche
listeners:
  - {protocol: tls, address: "127.0.0.1:0", tls: {cert_file: server.pem, key_file: server.key}}
access: {password_file: users, acl_file: acl}
tables:
  - {name: rooms, file: rooms}
  - {name: limits, file: limits.txt}
  - {name: floors, file: floors}
`

// result runs a command that must finish, and returns all that it prints.
func result(t *testing.T, command string) string {
	t.Helper()
	var out strings.Builder
	if code := run(t.Context(), strings.Fields(command), cli.Streams{Out: &out, Err: &out}); code != cli.ExitOK && code != cli.ExitIncomplete {
		t.Fatalf("%s: exit code %d: %s", command, code, &out)
	}
	return out.String()
}

func TestFilesAsSaved(t *testing.T) {
	t.Chdir(t.TempDir())
	secret, hash, err := passwd.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	server := testcert.Authority("CA").Issue(testcert.ForHosts("localhost"))
	files := map[string]string{
		"linnet.yaml":    configWithFiles,
		"server.pem":     server.PEM(),
		"server.key":     server.KeyPEM(),
		"users":          "jürgen:" + hash + "\n",
		"secret":         secret + "\n",
		"acl":            "user jürgen\ntopic read küche/#\n",
		"rooms":          "Rooms\n\nid;room;limit\n7;Küche;1.800\n8;hall;30,5\n",
		"limits.txt":     "id,limit\n7,1.5\n8,1.800\n",
		"floors":         "{\n\"Küche\": 1\n}\n",
		"mosquitto.conf": "# Küche\nlistener 1884\nallow_anonymous true\n",
		"hmq.json":       "{\n\"port\": \"1884\"\n}\n",
		"emqx.conf":      "listeners.tcp.default {\n  bind = \"0.0.0.0:1884\"\n}\n",
		"emqx.env":       "EMQX_MQTT__MAX_INFLIGHT=17\n",
	}
	commands := []string{
		"config check linnet.yaml", "passwd list users", "passwd verify users jürgen --password-file secret", "acl import mosquitto acl",
		"config import mosquitto mosquitto.conf", "config import hmq hmq.json", "config import emqx emqx.conf emqx.env",
	}
	save := func(t *testing.T, name, content string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range files {
		save(t, name, text)
	}
	clean := map[string]string{}
	for _, command := range commands {
		clean[command] = result(t, command)
	}
	for _, form := range savedForms {
		t.Run(form.name, func(t *testing.T) {
			for name, text := range files {
				content := form.mark + strings.ReplaceAll(text, "\n", form.lineEnd)
				if form.utf16 != nil {
					content, _ = unicode.UTF16(*form.utf16, unicode.IgnoreBOM).NewEncoder().String(content) // the text is valid
				}
				save(t, name, content)
			}
			for command, want := range clean {
				if got := result(t, command); got != want {
					t.Errorf("%s printed\n%s\nwant\n%s", command, got, want)
				}
			}
		})
	}
}
