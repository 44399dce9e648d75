package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/linnetmq/linnet/test/testcert"
)

// shared are the files that all brokers of a run use.
type shared struct{ Cert, Key, ACL, Users string }

// newShared writes the shared files to dir, except the password file; see writeUsers.
func newShared(dir string) (shared, error) {
	s := shared{ACL: filepath.Join(dir, "acl.conf"), Users: filepath.Join(dir, "users")}
	s.Cert, s.Key = testcert.Local().Write(dir, "server")
	return s, os.WriteFile(s.ACL, []byte(accessRules()), 0o600)
}

// accessRules returns an ACL with 20 rules, of which the last allows the measured traffic.
func accessRules() string {
	var b strings.Builder
	for i := range 19 {
		fmt.Fprintf(&b, "allow clientid dev%d 3 devices/%d/#,bench/%%c/+\n", i, i)
	}
	b.WriteString("allow clientid * 3 bench/#\n")
	return b.String()
}
