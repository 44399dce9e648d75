package bucket

import "testing"

func TestFields(t *testing.T) {
	t.Parallel()
	b := AppendField(AppendNumbers(nil, 1, 300), "ab")
	if want := "\x01\xac\x02\x02ab"; string(b) != want {
		t.Fatalf("encoded as %q, want %q", b, want)
	}
	r := Reader{Rest: b}
	if x, y, field := r.Number(), r.Number(), r.Field(); x != 1 || y != 300 || string(field) != "ab" || r.Short {
		t.Errorf("decoded as %d, %d, %q, short: %t", x, y, field, r.Short)
	}
	for n := range len(b) {
		r := Reader{Rest: b[:n]}
		if _, _, field := r.Number(), r.Number(), r.Field(); field != nil || !r.Short {
			t.Errorf("the first %d bytes decode as %q, short: %t", n, field, r.Short)
		}
	}
	if low, high := string(AppendOrdered(nil, 255)), string(AppendOrdered(nil, 256)); low >= high || Ordered(high) != 256 {
		t.Errorf("255 is %q, 256 is %q", low, high)
	}
}
