package rest

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base32"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func keyScopes() []apitypes.Scope { return append(apitypes.Scopes(), apitypes.ScopeCertificates) }

// errNoSuchKey is returned for the ID of a key that does not exist.
var errNoSuchKey = errors.New("no API key with this ID")

// storedKey is an entry of the key file. It holds the token's hash, never the token. Tokens are 256 random
// bits, so an unsalted hash cannot be reversed by guessing.
type storedKey struct {
	apitypes.Key
	Hash string `json:"sha256"`
	// TenantID is the mqtt.Tenant.ID that the entry is bound to, or notBound. Release 0.4.0 stored none.
	TenantID string `json:"tenant_id,omitzero"`
	used     atomic.Int64
}

// Keys holds the API keys, stored in a file that only its owner can read.
type Keys struct {
	path     string
	inMemory bool // there is no file
	share    func() error
	mu       sync.RWMutex
	list     map[string]*storedKey
	unsaved  bool // the file may still have revoked keys
}

const (
	tokenPrefix   = "linnet_"
	maximumKeys   = 1000
	maximumName   = 100
	keyIDBytes    = 5
	keySecretSize = 32
)

var keyText = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// OpenKeys reads the keys from a file. A missing file means that there are no keys; the first Create writes
// it.
func OpenKeys(path string) (*Keys, error) {
	k := &Keys{path: path, list: make(map[string]*storedKey)}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return k, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read API keys: %w", err)
	}
	var stored []*storedKey
	if err := json.Unmarshal(text, &stored); err != nil {
		return nil, fmt.Errorf("read API keys: %s: %w; restore the file, or delete it to discard all API keys", path, err)
	}
	for _, key := range stored {
		if key == nil || key.ID == "" || len(key.Hash) != 2*sha256.Size {
			return nil, fmt.Errorf("read API keys: %s: an entry has no id or hash; restore the file, or delete it to discard all API keys", path)
		}
		k.list[key.ID] = key
	}
	return k, nil
}

// ReadKeys is like OpenKeys for a file that someone else maintains. Changes stay in memory.
func ReadKeys(path string) (*Keys, error) {
	k, err := OpenKeys(path)
	if err == nil {
		k.inMemory = true
	}
	return k, err
}

// Share registers f to be called after every change to the file, before the change takes effect. An error
// from f undoes the change.
func (k *Keys) Share(f func() error) { k.share = f }

// Create generates a key and returns its token, which is not stored anywhere. If expires is zero, the key
// never expires.
func (k *Keys) Create(name string, scopes []apitypes.Scope, expires time.Time) (apitypes.Key, string, error) {
	return k.CreateForTenant("", name, scopes, expires)
}

// CreateForTenant is like Create for a key that is confined to a tenant, unless that is empty. The key is bound to the
// first tenant with that name that a Handler finds.
func (k *Keys) CreateForTenant(tenant, name string, scopes []apitypes.Scope, expires time.Time) (apitypes.Key, string, error) {
	if tenant == "" {
		return k.create(&identity{}, "", "", name, scopes, expires)
	}
	return k.create(&identity{}, tenant, notBound, name, scopes, expires)
}

func (k *Keys) create(by *identity, tenant, tenantID, name string, scopes []apitypes.Scope, expires time.Time) (apitypes.Key, string, error) {
	if err := validKey(name, scopes, expires); err != nil {
		return apitypes.Key{}, "", err
	}
	id, secret := randomText(keyIDBytes), randomText(keySecretSize)
	key := &storedKey{
		ID: id, Name: name, Tenant: tenant, Scopes: slices.Compact(slices.Sorted(slices.Values(scopes))),
		Created: time.Now().UTC().Truncate(time.Second), Expires: expires, Hash: hashToken(secret, tenant), TenantID: tenantID,
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.countLocked(func(*storedKey) bool { return true }) >= maximumKeys {
		return apitypes.Key{}, "", fmt.Errorf("the limit of %d API keys has been reached; revoke unused keys", maximumKeys)
	}
	key.Creator, key.Account = k.originLocked(by)
	k.list[id] = key
	if err := k.changeLocked(func() { delete(k.list, id) }); err != nil {
		return apitypes.Key{}, "", err
	}
	return key.Key, tokenPrefix + id + "_" + secret, nil
}

func validKey(name string, scopes []apitypes.Scope, expires time.Time) error {
	if name == "" || len(name) > maximumName {
		return fmt.Errorf("an API key name must be 1 to %d bytes long", maximumName)
	}
	if len(scopes) == 0 {
		return errors.New("an API key requires a scope: " + scopeWords())
	}
	for _, s := range scopes {
		if !slices.Contains(keyScopes(), s) {
			return fmt.Errorf("invalid scope %q; use %s", s, scopeWords())
		}
	}
	if !expires.IsZero() && !expires.After(time.Now()) {
		return fmt.Errorf("the API key's expiry time %s is in the past", expires.Format(time.RFC3339))
	}
	return nil
}

func scopeWords() string {
	words := make([]string, 0, len(keyScopes()))
	for _, s := range keyScopes() {
		words = append(words, string(s))
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// Revoke invalidates a key immediately.
func (k *Keys) Revoke(id string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	old := k.list[id]
	if old == nil {
		return errNoSuchKey
	}
	delete(k.list, id)
	return k.changeLocked(func() { k.list[id] = old })
}

// List returns all keys, the oldest first.
func (k *Keys) List() []apitypes.Key {
	k.mu.RLock()
	defer k.mu.RUnlock()
	list := make([]apitypes.Key, 0, len(k.list))
	for _, stored := range k.list {
		if stored.isAccount() {
			continue
		}
		key := stored.Key
		if at := stored.used.Load(); at != 0 {
			key.Used = time.Unix(at, 0).UTC()
		}
		list = append(list, key)
	}
	slices.SortFunc(list, func(a, b apitypes.Key) int { return cmp.Or(a.Created.Compare(b.Created), strings.Compare(a.ID, b.ID)) })
	return list
}

// check returns the key for a token; ok is false if the token is invalid or expired.
func (k *Keys) check(token string) (key apitypes.Key, ok bool) {
	id, secret, ok := strings.Cut(strings.TrimPrefix(token, tokenPrefix), "_")
	if k == nil || !ok || !strings.HasPrefix(token, tokenPrefix) {
		return key, false
	}
	k.mu.RLock()
	stored := k.list[id]
	k.mu.RUnlock()
	if stored == nil || subtle.ConstantTimeCompare([]byte(stored.Hash), []byte(hashToken(secret, stored.Tenant))) != 1 {
		return key, false
	}
	now := time.Now()
	if !stored.Expires.IsZero() && !now.Before(stored.Expires) {
		return key, false
	}
	stored.used.Store(now.Truncate(time.Minute).Unix())
	return stored.Key, true
}

// stillValid reports whether an identity is still valid. The identity of an API key becomes invalid when the
// key is revoked or expires.
func (k *Keys) stillValid(who *identity) bool {
	if !who.view.active() || who.revoked != nil && who.revoked() {
		return false
	}
	if user := who.external; user != nil {
		return user.Expires.IsZero() || time.Now().Before(user.Expires)
	}
	if who.key == "" {
		return true
	}
	k.mu.RLock()
	defer k.mu.RUnlock()
	stored := k.list[who.key]
	return stored != nil && (stored.Expires.IsZero() || time.Now().Before(stored.Expires))
}

// changeLocked saves and shares a change, and calls undo if that fails. The caller must hold k.mu.
func (k *Keys) changeLocked(undo func()) error {
	err := k.saveLocked()
	saved := err == nil
	if saved && k.share != nil {
		err = k.share()
	}
	if err == nil {
		k.unsaved = false
		return nil
	}
	undo()
	if saved {
		err = errors.Join(err, k.saveLocked())
	}
	return err
}

// saveLocked rewrites the key file. The caller must hold k.mu.
func (k *Keys) saveLocked() error {
	if k.inMemory {
		return nil
	}
	list := make([]*storedKey, 0, len(k.list))
	for _, key := range k.list {
		list = append(list, key)
	}
	slices.SortFunc(list, func(a, b *storedKey) int { return strings.Compare(a.ID, b.ID) })
	text, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return fmt.Errorf("store API keys: %w", err)
	}
	if err := wholefile.Replace(k.path, append(text, '\n'), wholefile.Own); err != nil {
		return fmt.Errorf("store API keys: %w", err)
	}
	return nil
}

// hashToken returns the stored hash of a key. A confined key uses another hash function, so that releases that ignore
// its tenant reject it.
func hashToken(secret, tenant string) string {
	sum := sha256.Sum256([]byte(secret))
	if tenant != "" {
		sum = sha512.Sum512_256([]byte(secret))
	}
	return hex.EncodeToString(sum[:])
}

func randomText(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.Read(b) // crypto/rand never fails
	return keyText.EncodeToString(b)
}

// AccountEntryPrefix begins the ID of an entry in the key file that binds an account to its tenant. The ID of a key has no hyphen.
const AccountEntryPrefix = "account-"
