package config

import "errors"

// Values returns all scalars and string lists as text, by key path, without
// secrets.
func (c *Config) Values() map[string]string {
	all := map[string]string{}
	c.keys().walk("", func(path string, k *Key) {
		switch k.Value.(type) {
		case *Scalar, *stringList:
			all[path] = text(k.Value)
		}
	})
	return all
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
