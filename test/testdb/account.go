package testdb

import "fmt"

// Account is a user in comqtt's schema.
type Account struct {
	Name, Password string
	Refused        bool
	Filters        map[string]int // 0 to 3
}

// Put creates or replaces a user.
func (s *Server) Put(a Account) error {
	allow := 1
	if a.Refused {
		allow = 0
	}
	if s.Name == "redis" {
		statements := []string{
			"DEL\ncomqtt-acl:" + a.Name,
			fmt.Sprintf("HSET\ncomqtt-auth\n%s\n"+`{"username":%q,"password":%q,"allow":%t}`, a.Name, a.Name, a.Password, !a.Refused),
		}
		for filter, access := range a.Filters {
			statements = append(statements, fmt.Sprintf("HSET\ncomqtt-acl:%s\n%s\n%d", a.Name, filter, access))
		}
		return s.Run(statements...)
	}
	insert, rights := "REPLACE INTO auth (username, password, allow) VALUES ('%s', '%s', %d)", "acl"
	if s.Name == "postgresql" {
		rights = "mqtt_acl"
		insert = "INSERT INTO mqtt_user (username, password, allow) VALUES ('%s', '%s', %d) " +
			"ON CONFLICT (username) DO UPDATE SET password = excluded.password, allow = excluded.allow"
	}
	statements := []string{fmt.Sprintf(insert, a.Name, a.Password, allow), fmt.Sprintf("DELETE FROM %s WHERE username = '%s'", rights, a.Name)}
	for filter, access := range a.Filters {
		statements = append(statements, fmt.Sprintf("INSERT INTO %s (username, topic, access) VALUES ('%s', '%s', %d)", rights, a.Name, filter, access))
	}
	return s.Run(statements...)
}

// Remove removes a user.
func (s *Server) Remove(name string) error {
	switch s.Name {
	case "redis":
		return s.Run("HDEL\ncomqtt-auth\n" + name)
	case "mysql":
		return s.Run("DELETE FROM auth WHERE username = '" + name + "'")
	}
	return s.Run("DELETE FROM mqtt_user WHERE username = '" + name + "'")
}
