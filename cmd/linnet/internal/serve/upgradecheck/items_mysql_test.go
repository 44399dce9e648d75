package upgradecheck

import "testing"

func TestLooseUsersQuery(t *testing.T) {
	const mysql = "access: {mysql: {url: 'mysql://mqtt@db/mqtt'"
	for settings, want := range map[string]int{
		"data_dir: .": 0,
		mysql + "}}":  0,
		mysql + ", users_query: 'SELECT password, username FROM u WHERE username = ?'}}": 0,
		mysql + ", users_query: 'SELECT password FROM u WHERE username = ?'}}":           1,
	} {
		if found, err := looseUsersQuery(t.Context(), installationOf(t, settings, nil)); err != nil || len(found) != want {
			t.Errorf("%s: found %q, %v", settings, found, err)
		}
	}
}
