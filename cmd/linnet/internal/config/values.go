package config

import (
	"cmp"
	"errors"
	"strings"
)

// Values returns all scalars and string lists as text, by key path, without
// secrets.
func (c *Config) Values() map[string]string { return c.valuesIn(func(string) bool { return true }) }

// valuesIn is like Values, with only some of the lists.
func (c *Config) valuesIn(enters func(list string) bool) map[string]string {
	all := map[string]string{}
	c.keys().walkInto("", enters, func(path string, k *Key) {
		if isSetting(k) {
			all[path] = maskedValue(k)
		}
	})
	return all
}

func maskedValue(k *Key) string {
	switch list, isList := k.Value.(*stringList); {
	case isList && k.Name == "headers":
		return maskedList(k, *list.p)
	case isList && k.Name == "client_message_rates":
		return joinClientRates(*list.p)
	}
	return text(k.Value)
}

func maskedList(k *Key, values []string) string {
	shown := make([]string, len(values))
	for i, value := range values {
		shown[i] = cmp.Or(mask(k, value), text(Words(&[]string{value}, "", nil)))
	}
	return strings.Join(shown, ", ")
}

// Paths calls f for every file and directory that the configuration names, with its key, and replaces the
// path with the result.
func (c *Config) Paths(f func(key, path string) (string, error)) error {
	var errs []error
	c.keys().walk("", func(path string, k *Key) {
		s, ok := k.Value.(*Scalar)
		if !ok || s.typeName != "path" || s.write() == "" {
			return
		}
		replacement, err := f(path, s.write())
		if err == nil {
			err = s.read(replacement)
		}
		errs = append(errs, err)
	})
	return errors.Join(errs...)
}
