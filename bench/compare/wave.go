package main

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

// waveBrokers persist sessions across a restart, and require passwords. The targets apply to the first, which
// has Linnet's defaults.
var waveBrokers = []string{"linnet-wave", "linnet-wave-remembers", "mosquitto-wave", "flashmq-wave"}

// waveCases reconnect a whole fleet at once, each device with TLS and its own password. 19,000 devices fit
// within a limit of 20,000 open files.
func waveCases() []testCase {
	var all []testCase
	for _, devices := range []int{2000, 5000, 19_000} {
		for _, k := range []struct {
			name            string
			resume, restart bool
			factor          float64
		}{
			{"full handshakes, after a restart", false, true, 0.9},
			{"resumed TLS, after a restart", true, true, 0.5},
			{"resumed TLS, after a network outage", true, false, 0.5},
		} {
			c := testCase{
				Name: fmt.Sprintf("wave of %s, %s", thousands(devices), k.name), Transport: "tls", Brokers: waveBrokers, Restart: k.restart,
				Config: loadgen.Config{
					Pattern: "wave", Subscribers: devices, Size: 64, Resume: k.resume, Keep: true, Username: "device%i", Password: "secret%i",
					Sources:     []string{"127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4"},
					IdleTimeout: 70 * time.Second, // a dropped SYN is repeated after up to a minute
				},
			}
			if devices >= 5000 {
				c.Targets = []target{{Column: lastServed, Factor: k.factor}}
			}
			all = append(all, c)
		}
	}
	return all
}

// writeUsers writes the password file that the cases need, as mosquitto_passwd -H sha512-pbkdf2
// of Mosquitto 2.1 does: with 1,000 rounds (libcommon/password_common.c).
func writeUsers(path string, cases []testCase) error {
	const rounds = 1000
	users := 0
	for i := range cases {
		if c := &cases[i].Config; c.Pattern == "wave" {
			users = max(users, c.Subscribers)
		}
	}
	var text strings.Builder
	b64 := base64.StdEncoding.EncodeToString
	for i := range users {
		salt := []byte(rand.Text()[:12]) // the only length that Mosquitto 2.0 reads, too
		sum, err := pbkdf2.Key(sha512.New, "secret"+strconv.Itoa(i), salt, rounds, sha512.Size)
		if err != nil {
			return err
		}
		fmt.Fprintf(&text, "device%d:$7$%d$%s$%s\n", i, rounds, b64(salt), b64(sum))
	}
	return os.WriteFile(path, []byte(text.String()), 0o600)
}
