package setup

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
)

// answers specify what to create.
type answers struct {
	dir          string // "": the current directory
	host         string
	cert, key    string // "": generate them
	user         string
	passwordFile string
	password     string // "": generate one
	plain        bool
}

func (a *answers) register(flags *pflag.FlagSet) {
	flags.SortFlags = false
	flags.StringVar(&a.dir, "dir", "", "`directory` for the files, such as /etc/linnet (default: this one)")
	flags.StringVar(&a.host, "host", "", "`name` or IP address by which others reach this machine (default: its address)")
	flags.StringVar(&a.cert, "cert", "", "PEM `file` with a certificate that you have, such as Let's Encrypt's fullchain.pem (default: one is made)")
	flags.StringVar(&a.key, "key", "", "PEM `file` with its key")
	flags.StringVar(&a.user, "user", "mqtt", "`name` of the first user")
	flags.StringVar(&a.passwordFile, "password-file", "", "`file` whose first line is the user's password (default: one is made)")
	flags.BoolVar(&a.plain, "plain", false, "let other machines connect without encryption, too, at port 1883")
}

// question is a prompt that is shown on a terminal if its flag was not given.
type question struct {
	flag, text string
	answer     *string
}

// ask completes the answers, by prompting if there is a terminal.
func (s *setup) ask(given func(flag string) bool) error {
	in, interactive := s.std.Terminal()
	if interactive {
		if err := s.questions(bufio.NewReader(in), given); err != nil {
			return err
		}
	}
	if (s.cert == "") != (s.key == "") {
		return cli.Usagef("a certificate and its key belong together: give both --cert and --key")
	}
	password, err := []byte(nil), error(nil)
	switch {
	case s.passwordFile != "":
		password, err = access.ReadPasswordFile(s.passwordFile)
	case interactive:
		password, err = access.PromptNewPassword(s.std, in, "Password of "+s.user+", not shown [one is made]: ")
	}
	s.password = string(password)
	return err
}

// questions asks what no flag has answered; an empty line accepts the default in brackets.
func (s *setup) questions(in *bufio.Reader, given func(flag string) bool) error {
	ask := func(q question) error {
		if given(q.flag) {
			return nil
		}
		cli.Eprintf(s.std.Err, "%s [%s]: ", q.text, cmp.Or(*q.answer, "one is made"))
		line, err := in.ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read the answer: %w", err)
		}
		if err != nil {
			return errors.New("there was no answer; nothing was made")
		}
		*q.answer = cmp.Or(strings.TrimSpace(line), *q.answer)
		return nil
	}
	cli.Eprintf(s.std.Err, "Enter takes what stands in brackets.\n\n")
	plain := "no"
	s.host = cmp.Or(s.host, localHostName())
	for _, q := range []question{
		{"cert", "File of a certificate, if you have one, such as Let's Encrypt's fullchain.pem", &s.cert},
		{"key", "File of its key", &s.key},
		{"host", "Name or address by which others reach this machine", &s.host},
		{"plain", "May devices that know no TLS connect from other machines? Their passwords can be read on the way", &plain},
		{"user", "Name of the first user", &s.user},
	} {
		switch {
		case q.flag == "key" && s.cert == "", q.flag == "host" && s.cert != "": // the certificate names the host
			continue
		case q.flag == "key":
			s.key = cmp.Or(s.key, filepath.Join(filepath.Dir(s.cert), "privkey.pem"))
		}
		if err := ask(q); err != nil {
			return err
		}
	}
	s.plain = s.plain || strings.HasPrefix(strings.ToLower(plain), "y")
	return nil
}

// exists reports whether a file exists.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
