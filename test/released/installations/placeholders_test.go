package installations

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

var placeholder = regexp.MustCompile(`{{(dir|host|port\.[a-z0-9.]+)}}`)

func (s *site) expand(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		switch {
		case name == "{{dir}}":
			return s.dir
		case s.values[name] != "":
		case name == "{{host}}":
			s.values[name] = s.reserveHost()
		default:
			s.values[name] = testport.For(s.t)
		}
		return s.values[name]
	})
}

// withPlaceholders is the reverse of expand.
func (s *site) withPlaceholders(text string) string {
	text = strings.ReplaceAll(text, s.dir, "{{dir}}")
	for name, value := range s.values {
		text = regexp.MustCompile(`\b`+regexp.QuoteMeta(value)+`\b`).ReplaceAllLiteralString(text, name)
	}
	return text
}

// address returns the address with the port {{port.NAME}}.
func (s *site) address(name string) string { return s.expand("127.0.0.1:{{port." + name + "}}") }

// reserveHost returns the installation's own loopback address, which is the same in every run. It is for addresses
// that the data depends on, such as those of Raft nodes and webhooks. A UDP port serves as a lock, so that
// simultaneous runs take turns.
func (s *site) reserveHost() string {
	need.LoopbackAliases(s.t)
	sum := sha256.Sum256([]byte(cmp.Or(s.origin(), s.name)))
	host := fmt.Sprintf("127.252.%d.%d", sum[0], 1+sum[1]%254)
	for retry := time.Tick(pollInterval); ; <-retry {
		lock, err := new(net.ListenConfig).ListenPacket(s.t.Context(), "udp", host+":7500")
		if !errors.Is(err, syserr.EADDRINUSE) {
			must(s.t, err)
			s.t.Cleanup(func() { must(s.t, lock.Close()) })
			return host
		}
	}
}
