package storage

import (
	"fmt"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// A check, which skims, finds in a message what decoding does, also if it is cut short or has
// a wrong byte.
func TestSkimmingFindsTheSame(t *testing.T) {
	t.Parallel()
	skim := validatingDecoder()
	facts := func(r *Record, err error) string {
		return fmt.Sprint(r.Kind, r.Bytes, r.Number, r.Place, r.SharedBody, r.Released, err)
	}
	for _, key := range [][]byte{{prefixRetained, 't'}, appendReferenceKey(nil, 1, 2)} {
		for _, record := range seeds()[key[0]] {
			for i := range record {
				changed := append([]byte(nil), record...)
				changed[i] ^= 0xff
				for _, contents := range [][]byte{record[:i+1], changed} {
					value := kv.Seal(nil, contents)
					if got, want := facts(skim(key, value)), facts(DecodeRecord(key, value)); got != want {
						t.Errorf("%q: skimmed %s, decoded %s", contents, got, want)
					}
				}
			}
		}
	}
}
