package access

import "github.com/linnetmq/linnet/hooks/auth/verified"

// openVerified creates the persistent cache of verified passwords. It is off until a policy gives it a key.
func (a *Access) openVerified() (err error) {
	if a.verified, err = verified.New(make([]byte, verified.MinimumKey), a.log); err == nil {
		a.verified.SetKey(nil)
	}
	return err
}

func (a *policy) readRememberKey() error {
	if !a.config.Access.RememberKey.Given() {
		return nil
	}
	key, err := a.config.Access.RememberKey.Reveal()
	if err != nil {
		return a.config.KeyError("access.remember_key_file", err)
	}
	a.rememberKey = []byte(key)
	if _, err := verified.New(a.rememberKey, nil); err != nil {
		return a.config.KeyError("access.remember_key", err)
	}
	return nil
}

func (a *policy) useRememberKey() { a.verified.SetKey(a.rememberKey) }
