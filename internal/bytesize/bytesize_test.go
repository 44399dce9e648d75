package bytesize

import "testing"

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{"0": 0, "512": 512, "5B": 5, "64KiB": 64 << 10, "512Mi": 512 << 20, "2M": 2e6, "1.5 GB": 15e8} {
		if got, ok := Parse(text); got != want || !ok {
			t.Errorf("%q: %d, %t; want %d", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "KiB", "-1", "1.5", "1.5B", "1m", "1 ", "9999999999TiB"} {
		if got, ok := Parse(text); ok {
			t.Errorf("%q is accepted as %d", text, got)
		}
	}
}

func TestFormat(t *testing.T) {
	t.Parallel()
	for n, want := range map[int64]string{0: "0 B", 1023: "1023 B", 1536: "1.5 KiB", 130 << 20: "130.0 MiB", 1 << 50: "1024.0 TiB"} {
		if got := Format(n); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
}
