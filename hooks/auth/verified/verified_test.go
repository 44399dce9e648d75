package verified

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// disk outlives the servers that have their store on it.
type disk struct{ *memory.Store }

func (disk) Close() error { return nil }

// term runs f while a broker serves on the disk.
func (d disk) term(t *testing.T, key string, f func(p *Passwords)) {
	t.Helper()
	store, err := storage.New(func() (kv.KV, error) { return d, nil }, storage.Options{Name: "disk"})
	if err != nil {
		t.Fatal(err)
	}
	p, err := New([]byte(key), nil)
	if err != nil {
		t.Fatal(err)
	}
	s := mqtttest.NewBareServer(t, &mqtt.Options{Store: store, SysTopicResendInterval: -1}, p)
	f(p)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

const key = "0123456789abcdef"

var ann = Login{"ann", "$7$hash", []byte("her secret")}

func TestOnlyTheSameLoginIsRemembered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := disk{memory.New()}
		d.term(t, key, func(p *Passwords) {
			if p.Has(ann) {
				t.Error("known before it was added")
			}
			p.Add(ann) // just before the end
		})
		d.term(t, key, func(p *Passwords) {
			if !p.Has(ann) {
				t.Error("forgotten by a restart")
			}
			for name, l := range map[string]Login{
				"another password": {"ann", "$7$hash", []byte("her secreT")},
				"another hash":     {"ann", "$7$other", ann.Password},
				"another user":     {"bob", "$7$hash", ann.Password},
				"shifted":          {"ann", "$7$hashher", []byte(" secret")},
			} {
				if p.Has(l) {
					t.Errorf("%s is admitted", name)
				}
			}
			p.book.Range("", "", func(name string, record []byte) bool {
				if strings.Contains(name, "ann") || bytes.Contains(record, ann.Password) || bytes.Contains(record, []byte(key)) {
					t.Errorf("the store has %q, %q", name, record)
				}
				return true
			})
		})
		d.term(t, key+"!", func(p *Passwords) {
			if p.Has(ann) {
				t.Error("known with another key")
			}
		})
	})
}

// A client that was connected for months is remembered if it comes back after the restart.
func TestUnusedRecordsAreDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, gone := disk{memory.New()}, Login{"bob", "hash", []byte("x")}
		d.term(t, key, func(p *Passwords) { p.Add(ann); p.Add(gone) })
		<-time.After(expireAfter + day)
		d.term(t, key, func(p *Passwords) {
			p.Has(ann)
			<-time.After(day + time.Minute)
			if !p.Has(ann) || p.Has(gone) {
				t.Errorf("the one who came back: %t; the other: %t", p.Has(ann), p.Has(gone))
			}
		})
	})
}

func TestWithoutKeyOrStore(t *testing.T) {
	t.Parallel()
	if _, err := New([]byte("short"), nil); err == nil || !strings.Contains(err.Error(), "at least 16") {
		t.Errorf("a short key: %v", err)
	}
	if err := mqtt.New(nil).AddHook(new(Passwords), nil); err == nil || !strings.Contains(err.Error(), "verified.New") {
		t.Errorf("no key: %v", err)
	}
	storeless, _ := New([]byte(key), nil)
	mqtttest.NewBareServer(t, nil, storeless)
	for _, p := range []*Passwords{nil, storeless} {
		if p.Add(ann); p.Has(ann) {
			t.Error("remembered without a store")
		}
	}
}
