package brokerca

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// caWarningPeriod is long, because replacing a CA means updating every device.
const caWarningPeriod = 2 * 365 * 24 * time.Hour

const lostCARemedy = "restore a backup that has it; if no device needs it, run linnet certs ca --forget-lost"

// knownCAs is the result of comparing the CA in the store with those that the data directory remembers.
type knownCAs struct {
	fileMu sync.Mutex               // serializes changes of the file
	lost   atomic.Pointer[[]string] // by name
}

// compareCAs records the CA in the data directory, and finds out whether the store has lost an earlier one.
func (s *Service) compareCAs() {
	if err := s.updateKnownCAs(false); err != nil {
		s.Log.Warn("cannot record the broker's CA in the data directory, so its loss would go unnoticed", "err", err)
	}
}

func (s *Service) updateKnownCAs(forgetLost bool) error {
	s.known.fileMu.Lock()
	defer s.known.fileMu.Unlock()
	var current []*x509.Certificate
	switch root, err := s.CA.Certificate(); {
	case err == nil:
		current = append(current, root)
	case !errors.Is(err, authority.ErrNoCA):
		return err
	}
	var lost []*x509.Certificate
	var names []string
	known := datadir.KnownCAs(s.DataDir)
	for _, ca := range known {
		if !forgetLost && !slices.ContainsFunc(current, ca.Equal) {
			lost, names = append(lost, ca), append(names, ca.Subject.CommonName)
		}
	}
	previous := s.known.lost.Swap(&names)
	if previous == nil && names != nil {
		s.Log.Error("the store no longer has the CA that devices may trust", "lost", names, "cure", lostCARemedy)
	}
	if all := slices.Concat(lost, current); !slices.EqualFunc(all, known, (*x509.Certificate).Equal) {
		return datadir.SetKnownCAs(s.DataDir, all)
	}
	return nil
}

func (s *Service) lostCAText() string {
	lost := s.known.lost.Load()
	if lost == nil || len(*lost) == 0 {
		return ""
	}
	return "the store no longer has the broker's earlier CA (" + strings.Join(*lost, ", ") + "), so devices that trust it or have its certificates cannot connect"
}

// LostCAWarnings returns a warning for whoever is about to rely on a CA that has replaced another.
func (s *Service) LostCAWarnings() []string {
	if text := s.lostCAText(); text != "" {
		return []string{text + "; " + lostCARemedy}
	}
	return nil
}

func (s *Service) caAlarms() (all []apitypes.Alarm) {
	if text := s.lostCAText(); text != "" {
		all = append(all, apitypes.Alarm{Name: "broker_ca_lost", Critical: true, Text: text, Help: lostCARemedy})
	}
	a := apitypes.Alarm{Name: "broker_ca", Critical: true, Help: "check the system clock; if it is correct, move the listeners and devices to another CA"}
	switch served, now := s.Listeners.Internal(), time.Now(); {
	case served == nil:
		return all
	case now.Before(served.Root.NotBefore):
		a.Text = "the broker's CA is not valid before " + served.Root.NotBefore.Format(time.DateOnly)
	case served.Root.NotAfter.Sub(now) < caWarningPeriod:
		a.Critical, a.Text = now.After(served.Root.NotAfter), "the broker's CA is valid only until "+served.Root.NotAfter.Format(time.DateOnly)
	default:
		return all
	}
	return append(all, a)
}
