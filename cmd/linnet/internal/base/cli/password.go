package cli

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/linnetmq/linnet/internal/textfile"
)

// ReadPassword reads a password: from the file if one is named, from the terminal without
// showing it, twice if it is new, or from standard input.
func ReadPassword(std Streams, file string, isNew bool) ([]byte, error) {
	const prompt = "Password: "
	if file != "" {
		return ReadPasswordFile(file)
	}
	in, ok := std.Terminal()
	if !ok {
		return firstLine(textfile.NewReader(std.In), "standard input")
	}
	if isNew {
		return PromptNewPassword(std, in, prompt)
	}
	return promptPassword(std, in, prompt)
}

// ReadPasswordFile returns the password in the first line of a file.
func ReadPasswordFile(file string) ([]byte, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("password file: %w", err)
	}
	return firstLine(bytes.NewReader(text), file)
}

// PromptNewPassword asks for a new password on a terminal, and for confirmation unless it is empty.
func PromptNewPassword(std Streams, in *os.File, prompt string) ([]byte, error) {
	password, err := promptPassword(std, in, prompt)
	if err != nil || len(password) == 0 {
		return password, err
	}
	again, err := promptPassword(std, in, "Confirm password: ")
	if err == nil && !bytes.Equal(password, again) {
		err = errors.New("the passwords do not match; nothing was changed")
	}
	return password, err
}

func promptPassword(std Streams, in *os.File, prompt string) ([]byte, error) {
	Eprintf(std.Err, "%s", prompt)
	password, err := term.ReadPassword(int(in.Fd()))
	Eprintf(std.Err, "\n")
	if err != nil {
		return nil, fmt.Errorf("read password: %w", err)
	}
	return password, nil
}

// firstLine reads a line without its line ending.
func firstLine(from io.Reader, name string) ([]byte, error) {
	line, err := bufio.NewReader(io.LimitReader(from, 1<<17)).ReadBytes('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read password from %s: %w", name, err)
	}
	line = bytes.TrimRight(line, "\r\n")
	if err := textfile.Check(line); err != nil {
		return nil, fmt.Errorf("read password from %s: %w", name, err)
	}
	if len(line) == 0 {
		return nil, fmt.Errorf("read password from %s: the first line is empty", name)
	}
	return line, nil
}
