package bucket

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// Random changes across many pages give the same records as a map.
func TestMemoryAgainstAMap(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	key := func(n int) string { return fmt.Sprintf("%05d", n) }
	var m Memory
	model := map[string]string{}
	for step := range 20_000 {
		n := random.IntN(5000)
		switch action := random.IntN(1000); {
		case action == 0:
			to := key(n + random.IntN(1000))
			if n > 4500 {
				to = ""
			}
			m.Apply(func(w Writer) { w.DeleteRange(key(n), to) })
			maps.DeleteFunc(model, func(k, _ string) bool { return k >= key(n) && (to == "" || k < to) })
		case action < 300:
			m.Apply(func(w Writer) { w.Put(key(n), nil) })
			delete(model, key(n))
		default:
			m.Apply(func(w Writer) { w.Put(key(n), []byte(key(step))) })
			model[key(n)] = key(step)
		}
		if step%1000 != 999 {
			continue
		}
		var keys []string
		_ = m.Range("", "", func(k string, value []byte) bool {
			keys = append(keys, k)
			return string(value) == model[k]
		})
		if !slices.Equal(keys, slices.Sorted(maps.Keys(model))) {
			t.Fatalf("step %d: %d records are right, want %d", step, len(keys), len(model))
		}
	}
}
