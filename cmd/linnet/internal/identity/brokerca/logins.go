package brokerca

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/boundedmap"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/refusals"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// docs/dev/store-format.md specifies the records.
const (
	loginsNotebook = "certificate-logins"
	usePrefix      = "u" // and the username
	refusalPrefix  = "r" // and the username, a zero byte and the serial number

	batchSize        = 500 // records in one write
	maximumAnnounced = 10_000
)

// use is a user's last login with a certificate.
type use struct {
	Serial string    `json:"serial"`
	Issued time.Time `json:"issued"`
	At     time.Time `json:"at"`
}

// refusal is the last failed login with a certificate that the CA has signed, so unauthenticated clients cannot add records.
type refusal struct {
	userdb.Certificate
	Username  string    `json:"username"`
	NotBefore time.Time `json:"not_before"`
	At        time.Time `json:"at"`
	Remote    string    `json:"remote"`
	// PreviousUse is the time of the last use before it. Comparing that for equality orders the two even if the clock was wrong.
	PreviousUse time.Time `json:"previous_use,omitzero"`
}

func refusalKey(username, serial string) string { return refusalPrefix + username + "\x00" + serial }

// loginLog holds the uses and refusals. Changes are in memory until the next save, and reads include them.
type loginLog struct {
	book *mqtt.Notebook

	mu        sync.Mutex
	unsaved   map[string][]byte            // nil deletes a record
	announced boundedmap.Map[string, bool] // see isNews
}

func newLoginLog(book *mqtt.Notebook) *loginLog {
	return &loginLog{book: book, unsaved: map[string][]byte{}, announced: boundedmap.New[string, bool](maximumAnnounced)}
}

func (l *loginLog) put(key string, record any) {
	value, _ := json.Marshal(record) // it has only strings and times
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unsaved[key] = value
}

// expire deletes a record that was old when it was read, unless it has just been replaced.
func (l *loginLog) expire(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, isNew := l.unsaved[key]; !isNew {
		l.unsaved[key] = nil
	}
}

// isNews reports whether this is the first recent call with a key, so that a device that keeps trying causes only one scan.
func (l *loginLog) isNews(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	announced := l.announced.Get(key)
	isNews := !*announced
	*announced = true
	return isNews
}

// get leaves record unchanged if there is none.
func (l *loginLog) get(key string, record any) (err error) {
	l.mu.Lock()
	value, isUnsaved := l.unsaved[key]
	l.mu.Unlock()
	if !isUnsaved {
		value, err = l.book.Get(key)
	}
	if value == nil {
		return err
	}
	return json.Unmarshal(value, record)
}

// lastUse returns the zero value if none is known.
func (l *loginLog) lastUse(username string) (u use) {
	_ = l.get(usePrefix+username, &u) // the store has its own alarm
	return u
}

// forgetUse removes a revoked certificate from its user's last use, so that a later deletion is not taken for the cause of its refusal.
func (l *loginLog) forgetUse(username, serial string) {
	if last := l.lastUse(username); last.Serial == serial {
		last.Serial = ""
		l.put(usePrefix+username, last)
	}
}

// keys returns the keys with a prefix, in order. Some may have been deleted.
func (l *loginLog) keys(prefix string) (all []string, err error) {
	l.mu.Lock()
	for key := range l.unsaved {
		if strings.HasPrefix(key, prefix) {
			all = append(all, key)
		}
	}
	l.mu.Unlock()
	err = l.book.Range(prefix, prefix+"\xff", func(key string, _ []byte) bool {
		all = append(all, key)
		return true
	})
	slices.Sort(all)
	return slices.Compact(all), err
}

// save must not run concurrently with itself. What the store refuses stays in memory; the store has its own alarm.
func (l *loginLog) save(ctx context.Context) {
	l.mu.Lock()
	notes := make([]mqtt.Note, 0, len(l.unsaved))
	for key, value := range l.unsaved {
		notes = append(notes, mqtt.Note{Key: key, Value: value})
	}
	l.mu.Unlock()
	for batch := range slices.Chunk(notes, batchSize) {
		if l.book.Write(ctx, batch...) != nil {
			return
		}
		l.mu.Lock()
		for _, n := range batch {
			if bytes.Equal(l.unsaved[n.Key], n.Value) {
				delete(l.unsaved, n.Key)
			}
		}
		l.mu.Unlock()
	}
}

// loginObserver is the hook that fills the loginLog.
type loginObserver struct{ s *Service }

// ID names the hook.
func (loginObserver) ID() string { return "device-certificates" }

// OnSessionEstablished records a use.
func (o loginObserver) OnSessionEstablished(cl *mqtt.Client, _ *packets.Connect) {
	if cert := conninfo.Certificate(cl.Conn()); cert != nil && authority.IsFromBroker(cert) {
		o.s.logins.put(usePrefix+cert.Subject.CommonName, use{authority.SerialText(cert.SerialNumber), authority.Issued(cert), time.Now()})
	}
}

// OnConnectRefused records a refusal. Whether the certificate is its cause is determined when it is read.
func (o loginObserver) OnConnectRefused(cl *mqtt.Client, err error) {
	if errors.Is(err, packets.ErrNotAuthorized) || errors.Is(err, packets.ErrBadUsernameOrPassword) {
		o.s.recordRefusal(conninfo.Certificate(cl.Conn()), cl.RemoteAddr())
	}
}

// HandshakeFailed records the refusal of a certificate that has expired.
func (s *Service) HandshakeFailed(_ string, remote net.Addr, err error) {
	s.recordRefusal(refusals.Certificate(err), remote.String())
	select {
	case s.handshakeFailed <- struct{}{}: // see renewAfterFailures
	default:
	}
}

func (s *Service) recordRefusal(cert *x509.Certificate, remote string) {
	if cert == nil || !s.CA.HasSignedDevice(cert) {
		return
	}
	r := refusal{entryOf(cert), cert.Subject.CommonName, cert.NotBefore, time.Now(), remote, s.logins.lastUse(cert.Subject.CommonName).At}
	key := refusalKey(r.Username, r.Serial)
	s.logins.put(key, r)
	if s.logins.isNews(key) {
		s.monitor.rescan()
	}
}

var (
	_ mqtt.OnSessionEstablished = loginObserver{}
	_ mqtt.OnConnectRefused     = loginObserver{}
)
