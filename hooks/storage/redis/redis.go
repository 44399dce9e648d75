// Package redis is the kv engine over a Redis server (6.2 or later; Valkey too), for brokers without a disk
// of their own. What an acknowledgment guarantees depends on the server's settings; see Store.Durability. A
// failover to a replica may lose what was acknowledged. Only cmd/linnet/internal/serve and users of the
// library import it.
//
// A store consists of five keys under one prefix. They are in one slot of a Redis Cluster, and so on one of
// its servers, which is found when the store is opened:
//
//	{p}:k      a sorted set of all keys
//	{p}:v      a hash of the values
//	{p}:fence  the fencing token of the last Open, and its owner
//	{p}:owner  the lease: the current owner, with a time to live
//	{p}:beat   the heartbeat counter: how often the lease was renewed
package redis

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/internal/gate"
	"github.com/linnetmq/linnet/hooks/storage/internal/health"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/redisclient"
)

// Options configures a Store. Zero fields mean the default.
type Options struct {
	// URL has the form redis://user:password@host:6379/0, rediss:// or unix://. Comma-separated
	// hosts are servers of a Redis Cluster, or Sentinels if ?master_name= follows. Required.
	URL    string
	Prefix string // "linnet"

	// Owner is this broker's name, the same each time it reopens the store and
	// different from every other broker's, including its own in an earlier
	// process. Required.
	Owner string

	// Lease is how long a store stays locked after its owner has died; default
	// 10 s. The owner renews it three times in that time.
	Lease   time.Duration
	Timeout time.Duration // for one command; 5 s

	// Persistence is the least that the server must give. Open fails with a *PersistenceError if its settings show less.
	Persistence Persistence

	Logger *slog.Logger // nil: none
}

const defaultPrefix = "linnet"

func (o Options) fill() (Options, redisclient.Servers, error) {
	if o.Owner == "" {
		return o, nil, errors.New("redis options: Owner is empty")
	}
	if strings.ContainsAny(o.Prefix, "{}") {
		return o, nil, errors.New("redis options: Prefix contains a brace")
	}
	if o.Prefix == "" {
		o.Prefix = defaultPrefix
	}
	if o.Lease <= 0 {
		o.Lease = 10 * time.Second
	}
	if o.Timeout <= 0 {
		o.Timeout = 5 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	// A command that is sent twice, or that an old connection delivers late,
	// could undo a newer one. After a failure the store is reopened under a new
	// token.
	servers, err := redisclient.Parse(o.URL, redisclient.Options{Timeout: o.Timeout, Retries: -1})
	if err != nil {
		return o, nil, fmt.Errorf("redis options: URL: %w", err)
	}
	return o, servers, nil
}

// Store is a kv.KV in a Redis server. It prevents two brokers from writing to one prefix: each Open has its
// own fencing token, and the server rejects the batches of all but the latest (kv.ErrFenced).
type Store struct {
	opts    Options
	client  redisclient.Pool
	address string
	names   []string     // {p}:k, {p}:v, {p}:fence, {p}:owner, {p}:beat
	token   string       // the fencing token
	beat    atomic.Int64 // the last known heartbeat counter
	gate    gate.Gate
	health  health.Health

	mu        sync.Mutex // one Apply at a time; guards writer, buf and records
	writer    redisclient.Conn
	buf       []byte
	records   int64 // number of records
	waitAOF   atomic.Bool
	synced    atomic.Bool
	lastError atomic.Pointer[error]

	fenced chan error // capacity 1: the heartbeat's final error
	stop   context.CancelFunc
	wg     sync.WaitGroup
}

// Open acquires the store's lease. The error matches kv.ErrLocked while another owner holds it; then try
// again later.
func Open(o Options) (*Store, error) { return open(o, nil) }

// open is like Open; last, if not nil, is this broker's previous handle for the store. The error matches
// kv.ErrFenced if the server has lost that data, or if another broker has had the store since.
func open(o Options, last *Store) (*Store, error) {
	o, servers, err := o.fill()
	if err != nil {
		return nil, err
	}
	s := &Store{opts: o, token: rand.Text() + " " + o.Owner, fenced: make(chan error, 1)}
	if last != nil {
		s.beat.Store(last.beat.Load())
	}
	for _, name := range []string{"k", "v", "fence", "owner", "beat"} {
		s.names = append(s.names, "{"+o.Prefix+"}:"+name)
	}
	if err := s.connect(servers); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.wg.Go(func() { s.heartbeat(ctx) })
	if last == nil { // a running broker is not stopped for a change of the settings
		if err := s.checkPersistence(); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// maximumMoves is how many cluster redirections connect follows.
const maximumMoves = 5

// connect acquires the lease from the master that the Sentinels name or, in a Redis Cluster, from the server
// that has the store's keys. A handle stays with that server; after a failover it fails, and the next one
// finds the new server.
func (s *Store) connect(servers redisclient.Servers) error {
	ctx, cancel := s.timeout()
	defer cancel()
	address, err := servers.Find(ctx)
	if err != nil {
		return fmt.Errorf("locate Redis server: %w", err)
	}
	for moves := 0; ; moves++ {
		s.address, s.client = address, servers.At(address)
		s.writer = s.client.Reserve()
		err := s.acquire()
		if err == nil {
			return nil
		}
		err = errors.Join(fmt.Errorf("open store %s: %w", s.name(), redisclient.Explain(err)), s.disconnect())
		var moved bool
		if address, moved = redisclient.MovedTo(err, address); !moved || moves == maximumMoves {
			return err
		}
	}
}

func (s *Store) name() string { return s.address + " prefix " + s.opts.Prefix }

func (s *Store) disconnect() error { return errors.Join(s.writer.Close(), s.client.Close()) }

func (s *Store) timeout() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), s.opts.Timeout)
}

// acquire takes the lease, and fences all earlier handles.
func (s *Store) acquire() error {
	ctx, cancel := s.timeout()
	defer cancel()
	reply, err := s.writer.Run(ctx, acquireScript, s.names, s.opts.Owner, s.opts.Lease.Milliseconds(), s.token, s.beat.Load()).Int64Slice()
	if err != nil {
		return replyError(err)
	}
	if len(reply) != 3 {
		return fmt.Errorf("unexpected reply from the server: %v", reply)
	}
	s.beat.Store(reply[0])
	s.records = reply[1]
	if reply[2] != 0 {
		s.opts.Logger.Error("redis evicted store records because its memory was full; continuing with the remaining records; set maxmemory-policy noeviction", "store", s.name())
	}
	return s.checkDurability(ctx)
}

// heartbeat is started by Open and stopped by Close. It renews the lease and checks whether the server's
// settings have changed.
func (s *Store) heartbeat(ctx context.Context) {
	ticker := time.NewTicker(s.opts.Lease / 3)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		err := s.renew(ctx)
		if errors.Is(err, kv.ErrFenced) {
			s.fenced <- err
			err = s.health.Fail(err)
			s.lastError.Store(&err)
			return
		}
		// Other errors are left for Apply to find: unless another owner appears, this token remains valid
		// even after the lease expires.
		s.lastError.Store(&err)
	}
}

func (s *Store) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout)
	defer cancel()
	beat, err := s.client.Run(ctx, renewScript, s.names, s.token, s.opts.Owner, s.opts.Lease.Milliseconds(), s.beat.Load()).Int64()
	if err != nil {
		return replyError(err)
	}
	s.beat.Store(beat)
	return s.checkDurability(ctx)
}

// Apply implements kv.KV: one script, and so all or nothing.
func (s *Store) Apply(b *kv.Batch, durable bool) error {
	if err := b.Err(); err != nil {
		return err
	}
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	if b.Len() == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.health.Err(); err != nil {
		return err
	}
	ctx, cancel := s.timeout()
	defer cancel()
	s.buf = encode(s.buf[:0], b)
	records, err := s.writer.Run(ctx, applyScript, s.names, s.token, s.buf, s.records, !b.Grows()).Int64()
	if cap(s.buf) > 4<<20 {
		s.buf = nil
	}
	if err == nil && durable && s.waitAOF.Load() {
		err = s.wait(ctx)
	}
	if err == nil {
		s.records = records
		return nil
	}
	err = fmt.Errorf("commit to store %s: %w", s.name(), replyError(err))
	if kv.Refused(err) {
		return err
	}
	return s.health.Fail(err)
}

// wait asks the server to sync its log. It must use the connection that wrote.
func (s *Store) wait(ctx context.Context) error {
	counts, err := s.writer.Do(ctx, "WAITAOF", 1, 0, s.opts.Timeout.Milliseconds()).Int64Slice()
	if err != nil {
		return err
	}
	if len(counts) == 0 || counts[0] < 1 {
		return errors.New("the server did not sync in time")
	}
	return nil
}

// Get implements kv.KV.
func (s *Store) Get(key, dst []byte) ([]byte, error) {
	if err := s.enter(); err != nil {
		return dst, err
	}
	defer s.gate.Leave()
	ctx, cancel := s.timeout()
	defer cancel()
	v, err := s.client.Do(ctx, "hget", s.names[1], key).Text()
	if errors.Is(err, redisclient.ErrNil) {
		return dst, kv.ErrNotFound
	}
	if err != nil {
		return dst, fmt.Errorf("read store %s: %w", s.name(), err)
	}
	return append(dst, v...), nil
}

// rangePage is how many pairs Range asks for at once.
const rangePage = 256

// Range implements kv.KV, in pages: what is applied between two of them is
// seen from there on.
func (s *Store) Range(from, to []byte, reverse bool, fn func(k, v []byte) bool) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.gate.Leave()
	low, high := "-", "+"
	if len(from) > 0 {
		low = "[" + string(from)
	}
	if len(to) > 0 {
		high = "(" + string(to)
	}
	for {
		keys, values, err := s.page(low, high, reverse)
		if err != nil {
			return fmt.Errorf("read store %s: %w", s.name(), err)
		}
		for i, k := range keys {
			v, ok := values[i].(string)
			if ok && !fn([]byte(k), []byte(v)) { // not ok: deleted since the page was listed
				return nil
			}
		}
		if len(keys) < rangePage {
			return nil
		}
		if last := "(" + keys[len(keys)-1]; reverse {
			high = last
		} else {
			low = last
		}
	}
}

// page returns the first keys between low and high, the last ones in reverse,
// and their values.
func (s *Store) page(low, high string, reverse bool) (keys []string, values []any, err error) {
	ctx, cancel := s.timeout()
	defer cancel()
	command := []any{"zrange", s.names[0], low, high, "bylex", "limit", 0, rangePage}
	if reverse {
		command = []any{"zrange", s.names[0], high, low, "bylex", "rev", "limit", 0, rangePage}
	}
	keys, err = s.client.Do(ctx, command...).StringSlice()
	if err != nil || len(keys) == 0 {
		return nil, nil, err
	}
	command = []any{"hmget", s.names[1]}
	for _, key := range keys {
		command = append(command, key)
	}
	values, err = s.client.Do(ctx, command...).Slice()
	return keys, values, err
}

func (s *Store) enter() error { return s.gate.EnterUnless(s.health.Err) }

// Close releases the lease, so that the next owner need not wait, unless the store has failed.
func (s *Store) Close() error {
	if !s.gate.Close() {
		return nil
	}
	s.stop()
	s.wg.Wait()
	var err error
	if s.health.Err() == nil {
		ctx, cancel := s.timeout()
		defer cancel()
		if err = s.client.Run(ctx, releaseScript, s.names, s.token).Err(); err != nil {
			err = fmt.Errorf("close store %s: %w", s.name(), replyError(err))
		}
	}
	return errors.Join(err, s.disconnect())
}

// Fenced implements kv.Fencer: the heartbeat detects the loss.
func (s *Store) Fenced() <-chan error { return s.fenced }

// Stats implements kv.Stater; a heartbeat that failed is a background error.
func (s *Store) Stats() kv.Stats {
	var stats kv.Stats
	if err := s.lastError.Load(); err != nil && *err != nil {
		stats.BackgroundErrors = 1
	}
	return stats
}

var (
	_ kv.KV     = (*Store)(nil)
	_ kv.Stater = (*Store)(nil)
	_ kv.Fencer = (*Store)(nil)
)
