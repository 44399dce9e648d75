package dynsec

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// passwordVariable is the environment variable from which Mosquitto reads the password of a new administrator.
const passwordVariable = "MOSQUITTO_DYNSEC_PASSWORD" //nolint:gosec // a name, not a password

// createDefaults fills a new database as Mosquitto 2.1 fills a new file (config_init.c).
func (s *Setup) createDefaults(ctx context.Context, db *userdb.DB) error {
	if _, created, err := db.Marker(indexMarker); created || err != nil {
		return err
	}
	if db.Stats().Counts != (userdb.Counts{}) {
		if s.File != "" {
			s.Logger.Warn("dynamic security file does not exist, so nothing is imported", "file", s.File)
		}
		return nil
	}
	admin, demo, source, err := s.passwords()
	if admin == "" || err != nil {
		return err
	}
	objects := defaultObjects()
	for _, u := range []struct {
		name, password string
		roles          []string
	}{{"admin", admin, []string{"super-admin", "sys-observe", "topic-observe"}}, {"democlient", demo, []string{"client"}}} {
		if u.password == "" {
			continue
		}
		user := &userdb.User{Name: u.name, Operator: s.Tenants}
		if user.PasswordHash, err = passwd.Hash(passwd.Argon2id, []byte(u.password)); err != nil {
			return fmt.Errorf("%s: %w", source, err)
		}
		for _, role := range u.roles {
			user.Roles = append(user.Roles, userdb.Link{Name: role, Priority: noPriority})
		}
		objects = append(objects, user)
	}
	s.Logger.Warn("no dynamic security file to import; creating the user admin and the default roles", "file", s.File, "password_in", source)
	return db.Update(ctx, func(tx *userdb.Tx) error {
		for _, o := range objects {
			if err := tx.Put(o); err != nil {
				return err
			}
		}
		return tx.SetMarker(indexMarker, -int64(tx.Version()))
	})
}

// passwords returns the passwords of the default users, and where the operator finds them. An empty password
// means that the user is not wanted.
func (s *Setup) passwords() (admin, demo, source string, err error) {
	const shortest = 12
	switch admin = os.Getenv(passwordVariable); {
	case s.PasswordFile != "":
		text, err := textfile.Read(s.PasswordFile)
		line, _, _ := strings.Cut(string(text), "\n")
		if admin = strings.TrimRight(line, " \t\r"); admin == "" && err == nil {
			err = textfile.About(fmt.Errorf("%s: the first line is empty; put the administrator's password there", s.PasswordFile), s.PasswordFile)
		}
		return admin, "", s.PasswordFile, err
	case admin != "" && len(admin) < shortest:
		return "", "", "", fmt.Errorf("%s must have at least %d characters", passwordVariable, shortest)
	case admin != "" || s.File == "":
		return admin, "", passwordVariable, nil
	}
	admin, demo, source = rand.Text(), rand.Text(), s.File+".pw"
	text := "admin " + admin + "\n"
	if s.Tenants { // it would need a tenant, or see those of all customers
		demo = ""
	} else {
		text += "democlient " + demo + "\n"
	}
	if err := wholefile.Replace(source, []byte(text), wholefile.Own); err != nil {
		return "", "", "", fmt.Errorf("%s does not exist, and new passwords cannot be saved next to it; correct the path or its permissions: %w", s.File, err)
	}
	return admin, demo, source, nil
}

// defaultObjects returns the default roles, group and settings.
func defaultObjects() []userdb.Object {
	role := func(name, description, topic string, actions ...userdb.Action) *userdb.Role {
		r := &userdb.Role{Name: name, Description: description}
		for _, action := range actions {
			r.Rules = append(r.Rules, userdb.Rule{Allow: true, Action: action, Topic: topic, Match: userdb.Mosquitto})
		}
		return r
	}
	all := []userdb.Action{userdb.Publish, userdb.Receive, userdb.SubscribeOnly, userdb.Unsubscribe}
	return []userdb.Object{
		role("client", "Publishes and subscribes to application topics.", "#", all...),
		role("broker-admin", "Exists for compatibility; Linnet has no $CONTROL/broker API.", "$CONTROL/broker/#", all...),
		role("dynsec-admin", "Manages users, groups and roles over MQTT.", "$CONTROL/dynamic-security/#", all...),
		role("super-admin", "Uses all $CONTROL topics.", "$CONTROL/#", all...),
		role("sys-notify", "Reports the state of its bridge.", "$SYS/broker/connection/%c/state", userdb.Publish),
		role("sys-observe", "Subscribes to $SYS topics.", "$SYS/#", userdb.Receive, userdb.SubscribeOnly),
		role("topic-observe", "Subscribes to application topics.", "#", userdb.Receive, userdb.SubscribeOnly, userdb.Unsubscribe),
		&userdb.Group{Name: "unauthenticated", Description: "Clients without a username."},
		&userdb.Settings{Defaults: userdb.Defaults{Receive: true, Unsubscribe: true}, AnonymousGroup: "unauthenticated"},
	}
}
