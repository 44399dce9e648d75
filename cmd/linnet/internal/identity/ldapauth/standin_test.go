package ldapauth

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"
)

// standIn is an LDAP server with the lockout rules of a domain controller. samba_test.go runs the same tests
// against a real one.
type standIn struct {
	address string

	mu        sync.Mutex
	entries   map[string]map[string]string // by DN
	unindexed string                       // an attribute by which a subtree search exceeds the limits
}

const expiredLockout = "20200101000000Z"

func startStandIn(t *testing.T) *standIn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	d := &standIn{address: l.Addr().String(), entries: map[string]map[string]string{domainDN: {"lockoutThreshold": "10"}}}
	var wg sync.WaitGroup
	wg.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			wg.Go(func() { d.serve(conn) })
		}
	})
	t.Cleanup(func() { l.Close(); wg.Wait() })
	return d
}

func (d *standIn) url() string { return "ldap://" + d.address }

func (d *standIn) change(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *standIn) addUser(name, password string) {
	d.change(func() {
		d.entries[dnOf(name)] = map[string]string{"sAMAccountName": name, "userAccountControl": "512", "password": password, "pwdLastSet": ticksNow()}
	})
}

func (d *standIn) resetPassword(name, password string) (endPeriod func()) {
	d.change(func() {
		e := d.entries[dnOf(name)]
		e["previous"], e["password"], e["pwdLastSet"] = e["password"], password, ticksNow()
	})
	return func() { d.change(func() { delete(d.entries[dnOf(name)], "previous") }) }
}

func (d *standIn) expire(name string) {
	d.change(func() { d.entries[dnOf(name)]["accountExpires"] = ticksNow() })
}

func (d *standIn) addGroup(name, member string) (rename func(string)) {
	d.change(func() {
		d.entries[dnOf(name)], d.entries[dnOf(member)]["memberOf"] = map[string]string{"objectGUID": "\xff\x00(" + name}, dnOf(name)
	})
	return func(to string) {
		d.change(func() {
			d.entries[dnOf(to)], d.entries[dnOf(member)]["memberOf"] = d.entries[dnOf(name)], dnOf(to)
			delete(d.entries, dnOf(name))
		})
	}
}

func ticksNow() string { return fmt.Sprint(time.Now().UnixNano()/100 + secondsFrom1601*1e7) }

func berText(s string) *ber.Packet {
	return ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, s, "")
}

func berList(class ber.Class, tag ber.Tag, children ...*ber.Packet) *ber.Packet {
	p := ber.Encode(class, ber.TypeConstructed, tag, nil, "")
	for _, child := range children {
		p.AppendChild(child)
	}
	return p
}

func berResult(tag ber.Tag, code int, text string) *ber.Packet {
	return berList(ber.ClassApplication, tag, ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagEnumerated, code, ""), berText(""), berText(text))
}

func (d *standIn) serve(conn net.Conn) {
	defer conn.Close()
	for message, err := ber.ReadPacket(conn); err == nil; message, err = ber.ReadPacket(conn) {
		var responses []*ber.Packet
		d.change(func() {
			if op := message.Children[1]; op.Tag == ldap.ApplicationBindRequest {
				responses = append(responses, d.bind(op.Children[1].Data.String(), op.Children[2].Data.String()))
			} else if op.Tag == ldap.ApplicationSearchRequest {
				responses = d.search(op.Children[0].Data.String(), op.Children[6], op.Children[7].Children)
			}
		})
		for _, response := range responses {
			conn.Write(berList(ber.ClassUniversal, ber.TagSequence, message.Children[0], response).Bytes())
		}
	}
}

func (d *standIn) bind(dn, password string) *ber.Packet {
	if name, _, ok := strings.Cut(dn, "@"); ok {
		dn = dnOf(name)
	}
	e, cause := d.entries[dn], "52e"
	if e["pwdAccountLockedTime"] == expiredLockout {
		delete(e, "pwdAccountLockedTime")
	}
	switch count, _ := strconv.Atoi(e["badPwdCount"]); {
	case e["pwdAccountLockedTime"] != "": // OpenLDAP names no cause
	case count >= 10:
		cause = "775"
	case password == e["password"] || password == e["previous"]:
		e["badPwdCount"] = "0"
		return berResult(ldap.ApplicationBindResponse, 0, "")
	default:
		e["badPwdCount"], e["badPasswordTime"] = fmt.Sprint(count+1), ticksNow()
	}
	return berResult(ldap.ApplicationBindResponse, ldap.LDAPResultInvalidCredentials, "AcceptSecurityContext error, data "+cause+", v1db1")
}

// search supports reading one entry, and finding entries by one attribute.
func (d *standIn) search(base string, filter *ber.Packet, wanted []*ber.Packet) (responses []*ber.Packet) {
	if filter.Tag == ldap.FilterEqualityMatch && filter.Children[0].Data.String() == d.unindexed && strings.EqualFold(base, domainDN) {
		return append(responses, berResult(ldap.ApplicationSearchResultDone, ldap.LDAPResultAdminLimitExceeded, ""))
	}
	for dn, e := range d.entries {
		matches := strings.EqualFold(dn, base)
		if filter.Tag == ldap.FilterEqualityMatch {
			matches = (matches || strings.EqualFold(base, domainDN)) && e[filter.Children[0].Data.String()] == filter.Children[1].Data.String()
		}
		if !matches {
			continue
		}
		attributes := berList(ber.ClassUniversal, ber.TagSequence)
		for _, name := range wanted {
			if value, ok := e[name.Data.String()]; ok {
				attributes.AppendChild(berList(ber.ClassUniversal, ber.TagSequence, name, berList(ber.ClassUniversal, ber.TagSet, berText(value))))
			}
		}
		responses = append(responses, berList(ber.ClassApplication, ldap.ApplicationSearchResultEntry, berText(dn), attributes))
	}
	return append(responses, berResult(ldap.ApplicationSearchResultDone, 0, ""))
}
