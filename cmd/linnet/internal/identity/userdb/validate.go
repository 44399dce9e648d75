package userdb

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/topics"
)

func invalid(field, format string, args ...any) *InvalidError {
	return &InvalidError{Field: field, Reason: fmt.Sprintf(format, args...)}
}

// Validate checks an object as Tx.Put does, except that the targets of its links need not exist.
func Validate(o Object) error {
	key, r := o.record()
	return r.validate(key)
}

// validate checks everything about a record except that the targets of its links exist.
func (r *record) validate(key string) error {
	nameField := "name"
	if key[:1] == userPrefix {
		nameField = "username"
	}
	if key != settingsKey && len(key) == 1 {
		return invalid(nameField, "must not be empty")
	}
	for _, err := range []*InvalidError{
		validText(nameField, key[1:], MaximumName), validText("client_id", r.ClientID, MaximumName),
		validText("display_name", r.DisplayName, MaximumText), validText("description", r.Description, MaximumText),
		validHash(r.Hash), validLinks("roles", r.Roles), validLinks("groups", r.Groups), validRules(r.Rules), r.validTenant(),
	} {
		if err != nil {
			return err
		}
	}
	if m := r.LoginMethod; m.Limited() && m != ByPassword && m != ByCertificate {
		return invalid("login_method", "unknown value %.100q; use password, certificate or any", m)
	}
	if year := r.Expires.Year(); year < 0 || year > 9999 {
		return invalid("expires", "the year %d is out of range", year)
	}
	return nil
}

// ValidUsername returns an *InvalidError if a user cannot have this name.
func ValidUsername(name string) error { return new(record).validate(userPrefix + name) }

// validText accepts what MQTT accepts as a string.
func validText(field, text string, maximum int) *InvalidError {
	switch {
	case len(text) > maximum:
		return invalid(field, "has %d bytes; the limit is %d", len(text), maximum)
	case !utf8.ValidString(text):
		return invalid(field, "is not valid UTF-8")
	case strings.ContainsRune(text, 0):
		return invalid(field, "must not contain a null character")
	}
	return nil
}

func validHash(hash string) *InvalidError {
	const field = "password_hash"
	switch {
	case hash == "":
		return nil
	case !strings.HasPrefix(hash, "$") && !strings.HasPrefix(hash, "PBKDF2$"):
		return invalid(field, "is not a password hash; use argon2id, bcrypt, pbkdf2-sha512 or a hash from mosquitto_passwd")
	}
	if _, err := new(passwd.Format).Read(hash, ""); err != nil {
		return invalid(field, "%v", err)
	}
	return validText(field, hash, MaximumText)
}

func validLinks(field string, links []link) *InvalidError {
	if len(links) > maximumLinks {
		return invalid(field, "has %d entries; the limit is %d", len(links), maximumLinks)
	}
	seen := map[string]bool{}
	for i, l := range links {
		if seen[l.Name] = true; len(seen) <= i {
			return invalid(fmt.Sprintf("%s[%d]", field, i), "%.100q is listed twice", l.Name)
		}
	}
	return nil
}

func validRules(rules []Rule) *InvalidError {
	if len(rules) > MaximumRules {
		return invalid("rules", "has %d entries; the limit is %d: use wildcards, %%u or %%c, or several roles", len(rules), MaximumRules)
	}
	for i := range rules {
		if err := rules[i].validate(); err != nil {
			err.Field = fmt.Sprintf("rules[%d].%s", i, err.Field)
			return err
		}
	}
	return nil
}

func (r *Rule) validate() *InvalidError {
	switch {
	case r.Action.covers() == 0:
		return invalid("action", "unknown action %.100q; use publish, subscribe, all, receive, subscribe_only or unsubscribe", r.Action)
	case r.Match != Pattern && r.Match != Literal && r.Match != Mosquitto:
		return invalid("match", "unknown value %.100q; use literal or mosquitto, or omit it", r.Match)
	case r.Match == Pattern && strings.HasPrefix(r.Topic, "$share/"):
		return invalid("topic", "remove $share and the share name; the plain filter also applies to shared subscriptions. "+
			"Only Mosquitto's rules for subscribe_only and unsubscribe include the prefix")
	}
	if err := validText("topic", r.Topic, MaximumText); err != nil {
		return err
	}
	// Mosquitto accepts filters such as $share/#, which are not valid in a SUBSCRIBE.
	if err := topics.ValidFilter(strings.Replace(r.Topic, "$share", "share", 1)); err != nil {
		return invalid("topic", "%.100q: %v", r.Topic, err)
	}
	return validText("client_id", r.ClientID, MaximumName)
}

// checkPrefixes refuses a new rule that cannot match because the server removes its prefix before it checks a topic.
// Imports and Mosquitto's rules are exempt, since other brokers accept such topics. So are the topics in the current
// record, so that it can still be edited.
func (tx *Tx) checkPrefixes(key string, current []byte, rules []Rule) error {
	if tx.run != nil {
		return nil
	}
	prefixes := tx.db.server.Prefixes() &^ topics.SharePrefix
	var stored *record
	for i, r := range rules {
		if r.Match == Mosquitto || r.seesShare() || prefixes.ParseFilter(r.Topic).Kind|prefixes.ParseName(r.Topic).Kind == 0 {
			continue
		}
		if stored == nil {
			stored, _ = decode(key, current) // a damaged record has no rules
		}
		if stored == nil || !slices.ContainsFunc(stored.Rules, func(old Rule) bool { return old.Topic == r.Topic }) {
			return invalid(fmt.Sprintf("rules[%d].topic", i), "remove the %s prefix; rules are compared with the topic that follows it", topics.FirstLevel(r.Topic))
		}
	}
	return nil
}
