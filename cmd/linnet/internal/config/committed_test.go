package config

import "testing"

// Scalar.copy panics if a setting cannot be set back to its default.
func TestCommittedSettingsCanBeReset(t *testing.T) {
	t.Parallel()
	check := func(ks Keys, committed func(string) bool) {
		ks.walk("", func(path string, k *Key) {
			if s, ok := k.Value.(*Scalar); ok && committed(path) {
				if err := s.read(s.revealed()); err != nil {
					t.Errorf("%s: %v", path, err)
				}
			}
		})
	}
	c := Default()
	check(c.keys(), committed.of)
	check(c.Listeners[0].keys(), isCommittedForListener)
}
