package textfile

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestDecode(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, raw, want, wrong string }{
		{"plain", "größe\nb\n", "größe\nb\n", ""},
		{"empty", "", "", ""},
		{"byte order mark", "\xEF\xBB\xBFa\n", "a\n", ""},
		{"line ends of Windows", "a\r\nb\r\n", "a\nb\n", ""},
		{"line ends of old Macs", "# a\rb\r", "# a\nb\n", ""},
		{"UTF-16, little end first", "\xFF\xFE\xFC\x00\n\x00", "ü\n", ""},
		{"UTF-16, big end first", "\xFE\xFF\x00\xFC\x00\n", "ü\n", ""},
		{"UTF-16 with a pair", "\xFE\xFF\xD8\x3D\xDE\x00", "😀", ""},
		{"UTF-16 without a mark", "a\x00\n\x00", "", "f:1: this line is not UTF-8 text; save the file as UTF-8"},
		{"UTF-16 with half a pair", "\xFE\xFF\x00\n\xD8\x3D\x00a", "", "f:2: this line is not UTF-8"},
		{"UTF-16 that is cut off", "\xFF\xFEa\x00b", "", "f:1: this line is not UTF-8"},
		{"Windows-1252 after a mark", "\xEF\xBB\xBFj\xFCrgen", "", "f:1: this line is not UTF-8"},
		{"a replacement character", "\xEF\xBB\xBFa\ufffd", "a\ufffd", ""},
		{"Windows-1252", "a\r\nj\xFCrgen\r\n", "", "f:2: this line is not UTF-8"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, err := Decode("f", []byte(tt.raw))
			if string(got) != tt.want {
				t.Errorf("%q, want %q", got, tt.want)
			}
			if tt.wrong == "" && err != nil || tt.wrong != "" && (err == nil || !strings.HasPrefix(err.Error(), tt.wrong)) {
				t.Errorf("error %v, want %q", err, tt.wrong)
			}
			streamed, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(tt.raw))))
			if want := ToUTF8([]byte(tt.raw)); err != nil || !bytes.Equal(streamed, want) {
				t.Errorf("as a stream: %q, %v; want %q", streamed, err, want)
			}
		})
	}
}

func TestMissingFile(t *testing.T) {
	t.Parallel()
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	_, err = Read("missing")
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), filepath.Join(here, "missing")) {
		t.Errorf("%v, want the full path", err)
	}
	if _, err = ReadUnchecked("~/missing"); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "~ is not expanded") {
		t.Errorf("%v, want a word about ~", err)
	}
}

func TestExcerpt(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "", "123456789": "123456789", "1234567890": "123456 ... (10 bytes) ... 890", "\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80": " ... (10 bytes) ... ", "12345\u20ac\u20ac\u20ac0": "12345 ... (15 bytes) ... 0",
	} {
		if got := Excerpt(text, 9); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

func TestHugeFileIsRefusedByItsSize(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "disk.img")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 256<<20+1)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadUnchecked(path); err == nil || !strings.Contains(err.Error(), path+": the file is larger than 256 MiB") {
		t.Errorf("got %v", err)
	}
}
