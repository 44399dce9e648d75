package setup

import (
	"cmp"
	"crypto/rand"
	_ "embed" // the page
	"errors"
	"fmt"
	"html"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// configTemplate is the configuration file. Its arguments are the address of the plain listener, the
// certificate and key of the others, the password file, and a line for the data directory.
const configTemplate = `# Made by linnet setup. After a change: linnet config check linnet.yaml, then linnet reload --restart
# Every key: linnet config doc
%[5]s
listeners:
  # Without encryption: "127.0.0.1:1883" is for programs on this machine, ":1883" also for devices that know no TLS.
  - {protocol: tcp, address: %[1]s}

  # Apps and devices
  - protocol: tls
    address: ":8883"
    tls: {cert_file: %[2]s, key_file: %[3]s}

  # Web pages. Origins are the sites whose pages may connect, null is for pages opened as a file.
  - protocol: wss
    address: ":8084"
    origins: ["null"]
    tls: {cert_file: %[2]s, key_file: %[3]s}

access:
  # linnet passwd add FILE NAME, with --read-only for somebody who may publish nothing
  password_file: %[4]s
`

//go:embed browser.html
var page string

// createFiles creates the files. The configuration comes last, because its presence marks the setup as
// complete.
func (s *setup) createFiles() error {
	if err := passwd.ValidUsername(s.user); err != nil {
		return cli.WrongUsage(err)
	}
	if err := os.MkdirAll(s.path("."), 0o700); err != nil {
		return err
	}
	if err := s.certificate(); err != nil {
		return err
	}
	password, err := s.makeUser()
	if err != nil {
		return err
	}
	plain := map[bool]string{false: "127.0.0.1:1883", true: ":1883"}[s.plain]
	text := fmt.Sprintf(configTemplate, config.Quote(plain), config.Quote(s.cert), config.Quote(s.key), config.Quote(s.path(usersFile)), s.dataDirLine())
	if err := s.write(configFile, text); err != nil {
		return err
	}
	cfg, err := s.load()
	if err != nil {
		return fmt.Errorf("%s is written, but not valid: %w", s.path(configFile), err)
	}
	d := s.endpoints(cfg)
	text = strings.NewReplacer("{{url}}", html.EscapeString(d.webSocketURL()), "{{user}}", html.EscapeString(s.user)).Replace(page)
	if err := s.write(pageFile, text); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return s.std.Print(d.nextSteps(s.user, password))
}

// dataDirLine returns the data_dir line for an installed broker, whose data directory no other broker uses.
// Otherwise it returns "".
func (s *setup) dataDirLine() string {
	if dir := config.FindData(); s.dir != "" && filepath.IsAbs(dir) {
		return "\ndata_dir: " + config.Quote(dir) + "\n"
	}
	return ""
}

// certificate validates the given certificate, or generates one.
func (s *setup) certificate() error {
	if s.cert == "" {
		if err := s.makeCertificate(); err != nil {
			return err
		}
	}
	if s.dir != "" { // see resolvePaths
		cert, err := filepath.Abs(s.cert)
		key, keyErr := filepath.Abs(s.key)
		if err := errors.Join(err, keyErr); err != nil {
			return err
		}
		s.cert, s.key = cert, key
	}
	_, err := pemfile.Pair(s.cert, s.key)
	return err
}

// makeCertificate generates a certificate, unless an earlier run or linnet certs did.
func (s *setup) makeCertificate() error {
	dir := s.path(certsDir)
	s.cert, s.key = dir+"/server.pem", dir+"/server.key"
	if exists(s.cert) {
		if existing := pemfile.Certificates(s.cert); s.host != "" && len(existing) > 0 && existing[0].VerifyHostname(s.host) != nil {
			cli.Eprintf(s.std.Err, "%s is there, and not valid for %s. For one that is, remove it and %s, and run: linnet certs --dir %s --host %s\n\n", s.cert, s.host, s.key, shellQuote(dir), s.host)
		}
		return nil
	}
	return certificates.CreateForServer(s.std, dir, localHostNames(cmp.Or(s.host, localHostName())))
}

// makeUser adds the first user, unless the file already has that name. It returns the password to show in the
// instructions, or a placeholder.
func (s *setup) makeUser() (shown string, err error) {
	const placeholder = "PASSWORD"
	file := s.path(usersFile)
	if exists(file) {
		entries, err := passwd.List(file)
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(entries, func(e passwd.Entry) bool { return e.Username == s.user }) {
			return placeholder, s.std.Print("The user " + s.user + " is in the file " + file + ", and keeps the password.\n")
		}
	}
	password, shown := s.password, placeholder
	if password == "" {
		password = strings.ToLower(rand.Text()[:12]) // 60 bits behind a slow hash, and short enough for a phone
		shown = password
	}
	encoded, err := passwd.Hash(passwd.Argon2id, []byte(password))
	if err == nil {
		_, err = passwd.Set(file, s.user, encoded)
	}
	if err != nil {
		return "", err
	}
	output := file + "\n"
	if s.password == "" { // show it now, since a later step may fail and it is stored only as a hash
		output += "The password of " + s.user + " is " + password + "\n"
	}
	return shown, s.std.Print(output)
}

// write creates a file, which must not exist.
func (s *setup) write(name, text string) error {
	path := s.path(name)
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(text)
	if err = errors.Join(err, file.Close(), wholefile.Share(path)); err != nil {
		return err
	}
	return s.std.Print(path + "\n")
}
