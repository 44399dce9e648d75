package access

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// tenure is a broker on which different people have the username joe, one after another.
type tenure struct {
	userBroker
	dir  string
	disk bridgetest.Disk

	backend, password string // of the current joe; backend is "" if there is none
	session           string // "his" if he has one, "former" if an earlier joe's may exist, or ""
	people            int
	databaseOnly      bool // there is no password file
	isUpgrade         bool // release 0.8 has served before the next start
}

func (h *tenure) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *tenure) start() {
	text := "data_dir: DIR\nlisteners: [{id: memory}]\naccess: {user_database: true, password_file: DIR/users, order: {otherwise: allow}}"
	if h.databaseOnly {
		text = strings.Replace(text, "password_file: DIR/users, ", "", 1)
	}
	cfg, err := config.Parse("linnet.yaml", []byte(strings.ReplaceAll(text, "DIR", h.dir)))
	h.check(err)
	server := mqtt.New(h.disk.Options(h.t))
	h.memory = listeners.NewMemory("memory")
	h.policy, err = addPolicy(server, cfg, slog.New(slog.DiscardHandler))
	h.check(err)
	h.Migrated.IsUpgrade, h.isUpgrade = h.isUpgrade, false
	h.check(errors.Join(server.AddListener(h.memory), server.Serve()))
}

func (h *tenure) stop() {
	h.check(h.server.Close())
	h.Close()
}

// copyDisk returns what a crash would leave, or what another node has.
func (h *tenure) copyDisk() bridgetest.Disk {
	var batch kv.Batch
	h.check(h.disk.Range([]byte{0}, []byte{0xff, 0xff}, false, func(key, value []byte) bool {
		batch.Put(key, value)
		return true
	}))
	copied := bridgetest.NewDisk()
	h.check(copied.Apply(&batch, true))
	return copied
}

func (h *tenure) restartWith(disk bridgetest.Disk) {
	h.stop()
	h.disk = disk
	h.start()
}

// deploy generates the password file.
func (h *tenure) deploy(withJoe bool) {
	text := fmt.Sprintf("# %d\nfay:%s\n", rand.Uint64(), fileHash)
	if withJoe {
		text += "joe:" + quickHash(h.t, h.password) + "\n"
	}
	h.check(os.WriteFile(filepath.Join(h.dir, "users"), []byte(text), 0o600))
	h.ReloadPasswords()
}

func (h *tenure) setPassword() {
	h.people++
	h.password = fmt.Sprint("password", h.people)
	if h.backend == "file" {
		h.deploy(true)
	} else {
		h.put(&userdb.User{Name: "joe", PasswordHash: quickHash(h.t, h.password)})
	}
}

func (h *tenure) forget() {
	h.backend = ""
	if h.session != "" {
		h.session = "former"
	}
}

func (h *tenure) hasSession() bool {
	_, found := h.server.Session("device")
	return found
}

// connect checks whose session joe gets, and leaves one with a queued message.
func (h *tenure) connect() error {
	c := h.login("joe", h.password, withID("device"), func(pk *packets.Connect) {
		pk.CleanStart = false
		pk.Properties.SessionExpiryInterval = math.MaxUint32
	})
	if c == nil {
		return errors.New("joe cannot log in")
	}
	synctest.Wait()
	s, _ := h.server.Session("device")
	if resumed := s.Subscriptions > 0; resumed != (h.session == "his") || resumed != (s.Queued+s.Inflight > 0) {
		return fmt.Errorf("the session is %q, but joe got %+v", h.session, s)
	}
	if h.session != "his" {
		c.Subscribe("commands", 1)
	}
	c.Close()
	synctest.Wait()
	h.session = "his"
	return h.server.Publish("commands", []byte("private"), false, 1)
}

func (h *tenure) delete() error {
	_, err := builtInUsers{h.UserDatabase()}.Delete("joe")
	return err
}

// removeUnderEarlierRelease leaves joe's session without a record, and upgrades the broker.
func (h *tenure) removeUnderEarlierRelease() {
	resume := h.UserDatabase().PauseRechecks()
	if h.backend == "database" {
		h.check(h.UserDatabase().Update(h.t.Context(), func(tx *userdb.Tx) error { return tx.Delete(userdb.KindUser, "joe") }))
	}
	joe := owner{name: "joe"}
	h.owners.swap(joe, h.owners.get(joe), nil)
	h.check(h.owners.save())
	disk := h.copyDisk()
	resume()
	h.check(os.WriteFile(filepath.Join(h.dir, "users"), fmt.Appendf(nil, "# %d\nfay:%s\n", rand.Uint64(), fileHash), 0o600))
	h.isUpgrade = true
	h.restartWith(disk)
	h.forget()
}

// play returns how an event has broken the promise. An event that does not apply does nothing.
func (h *tenure) play(event string) error {
	switch h.backend + ": " + event {
	case ": file", ": database":
		if h.backend = event; h.databaseOnly {
			h.backend = "database"
		}
		h.setPassword()
	case "file: connect", "database: connect":
		return h.connect()
	case "file: new password", "database: new password":
		h.setPassword()
	case "file: remove":
		h.deploy(false)
		h.forget()
	case "file: remove unseen":
		h.stop()
		h.check(os.WriteFile(filepath.Join(h.dir, "users"), fmt.Appendf(nil, "# %d\nfay:%s\n", rand.Uint64(), fileHash), 0o600))
		h.start()
		h.forget()
	case "file: remove under 0.8", "database: remove under 0.8":
		h.removeUnderEarlierRelease()
	case "file: regenerate":
		h.deploy(true)
	case "file: regenerate slowly":
		h.deploy(false)
		<-time.After(5 * time.Minute)
		h.deploy(true)
		if h.session == "his" { // with a new password too, he could not be told from a successor
			return h.connect()
		}
	case "file: unreadable":
		h.check(os.Remove(filepath.Join(h.dir, "users")))
		<-time.After(11 * time.Minute)
		h.deploy(true)
	case "database: remove":
		h.check(h.delete())
		h.forget()
		if h.hasSession() {
			return errors.New("the deletion has left the session")
		}
	case "database: remove unseen": // a crash between the commit and the end of the sessions
		resume := h.UserDatabase().PauseRechecks()
		h.check(h.UserDatabase().Update(h.t.Context(), func(tx *userdb.Tx) error { return tx.Delete(userdb.KindUser, "joe") }))
		disk := h.copyDisk()
		resume()
		h.restartWith(disk)
		h.forget()
	case "database: regenerate slowly": // a crash before the commit
		u, err := h.UserDatabase().User("joe")
		h.check(err)
		_, err = h.prepareDeletion(h.t.Context(), []*userdb.User{u})
		h.check(err)
		h.restartWith(h.copyDisk())
	case "database: unreadable":
		hash := h.UserDatabase().PasswordHash("joe")
		h.put(&userdb.User{Name: "joe", PasswordHash: hash, Disabled: true}, &userdb.User{Name: "joe", PasswordHash: hash})
	case ": wait":
		<-time.After(12 * time.Minute)
		if h.hasSession() {
			return errors.New("the session has outlasted its user")
		}
	case "file: wait", "database: wait":
		<-time.After(12 * time.Minute)
	default:
		if event == "crash" || event == "upgrade" {
			h.isUpgrade = event == "upgrade"
			h.restartWith(h.copyDisk())
		}
	}
	return nil
}

// A user keeps its session until it is removed, and no later user with its name gets that session.
func TestSessionsEndWithTheirUser(t *testing.T) {
	t.Parallel()
	events := []string{
		"file", "file", "database", "connect", "connect", "connect", "new password", "remove", "remove unseen",
		"regenerate", "regenerate slowly", "unreadable", "wait", "crash", "remove under 0.8", "upgrade",
	}
	for _, seed := range need.Seeds(t, 5, 30, 1000) {
		synctest.Test(t, func(t *testing.T) {
			h := &tenure{t: t, dir: t.TempDir(), disk: bridgetest.NewDisk(), databaseOnly: seed%3 == 2}
			h.check(os.WriteFile(filepath.Join(h.dir, "users"), []byte("fay:"+fileHash+"\n"), 0o600))
			h.start()
			defer h.stop()
			r := rand.New(rand.NewPCG(seed, 0))
			var history []string
			for range 40 {
				event := events[r.IntN(len(events))]
				history = append(history, h.backend+": "+event)
				if err := h.play(event); err != nil {
					t.Fatalf("seed %d: %v after %q", seed, err, history)
				}
				synctest.Wait()
			}
		})
	}
}

func TestDeletionEndsOnlyItsTenantsSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newConfiguredBroker(t, withListener("access: {user_database: true, jwt: {secret: SECRET}}\ntenants: {enabled: true, from: [jwt]}"), "")
		b.login("fay", currentToken("b"), asDevice...).Close()
		b.put(&userdb.User{Name: "fay", Tenant: "a", PasswordHash: databaseHash})
		b.login("fay", databasePassword, asDevice...).Close()
		b.expect("DELETE /user-database/users/fay", "", "")
		for tenant, want := range map[string]int{"a": 0, "b": 1} {
			if page, err := b.server.Sessions(mqtt.SessionQuery{Tenant: tenant}); err != nil || len(page.Sessions) != want {
				t.Errorf("tenant %s: %+v, %v", tenant, page.Sessions, err)
			}
		}
	})
}

// The next user with a name gets nothing that an earlier one has left in the tenant.
func TestSuccessorInheritsNothing(t *testing.T) {
	t.Parallel()
	ann := func(tenant string) *userdb.User {
		return &userdb.User{Name: "ann", Tenant: tenant, PasswordHash: databaseHash, Rules: allowAll}
	}
	importAnn := func(b *userBroker, others int) {
		if _, err := b.UserDatabase().Import(b.t.Context(), nil, func(tx *userdb.Tx) error {
			err := tx.Put(ann("b"))
			for i := range others {
				err = errors.Join(err, tx.Put(&userdb.User{Name: fmt.Sprint(i)}))
			}
			return err
		}); err != nil {
			b.t.Fatal(err)
		}
	}
	for name, remove := range map[string]func(*userBroker){
		"deleted":                 func(b *userBroker) { b.expect("DELETE /user-database/users/ann", "", "") },
		"moved":                   func(b *userBroker) { b.put(ann("b")) },
		"moved by an import":      func(b *userBroker) { importAnn(b, 0) },
		"moved by a large import": func(b *userBroker) { importAnn(b, 4100) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {user_database: true}"+withTenants, "")
				b.put(ann("a"), &userdb.User{Name: "bob", Tenant: "a", PasswordHash: databaseHash, Rules: allowAll})
				b.login("bob", databasePassword).Publish("$delayed/60/bob", "open", 1, true)
				c := b.login("ann", databasePassword, asDevice...)
				c.Subscribe("$exclusive/commands", 1)
				c.Publish("$delayed/60/ann", "open", 1, true)
				c.Close()
				remove(b)
				synctest.Wait()
				b.put(ann("a"))
				<-time.After(2 * time.Minute)
				_, hasSession := b.server.Session("@a/device")
				_, isHeld := b.server.ExclusiveHolder("$exclusive/a/commands")
				if _, published := b.server.RetainedMessage("a/ann"); hasSession || isHeld || published {
					t.Errorf("session: %t, exclusive subscription: %t, delayed message: %t", hasSession, isHeld, published)
				}
				if _, published := b.server.RetainedMessage("a/bob"); !published {
					t.Error("another user's delayed message is lost")
				}
			})
		})
	}
}

func TestCertificatesOfADeletedUserStayRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newConfiguredBroker(t, "listeners: [{id: memory, protocol: tls, tls: {CERTS}}]\naccess: {user_database: true}", "")
		old := currentCertificate("pump")
		expect := func(what string, wantOld, wantNew bool) {
			b.wantAccepted(what+", old", b.present(old), wantOld)
			b.wantAccepted(what+", new", b.present(currentCertificate("pump")), wantNew)
		}
		b.put(&userdb.User{Name: "pump"})
		expect("before", true, true)
		connected := b.present(old)
		b.expect("DELETE /user-database/users/pump", "", "")
		if b.isConnected("pump") {
			t.Error("the client is still connected")
		}
		connected.Close()
		expect("deleted", false, false)
		b.wantAccepted("another name", b.present(currentCertificate("valve")), true)
		b.put(&userdb.User{Name: "pump", LoginMethod: userdb.ByCertificate})
		expect("reused", false, true)
		b.put(&userdb.User{Name: "pump", LoginMethod: userdb.AnyMethod})
		expect("granted again", true, true)
	})
}
