package redis_test

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/redis"
	"github.com/linnetmq/linnet/test/testdb"
)

// After a failover the store fails, and the next opening has the data from the new master.
func TestSentinel(t *testing.T) {
	t.Parallel()
	_, sentinel, failover := testdb.RedisSentinel(t)
	for query, cure := range map[string]string{"": "add ?master_name=", "?master_name=other": `has no master named "other"`} {
		if _, err := redis.Open(redis.Options{URL: "redis://" + sentinel.Address + query, Owner: "a"}); err == nil || !strings.Contains(err.Error(), cure) {
			t.Errorf("%q: %v, want %s", query, err, cure)
		}
	}
	o := redis.Options{URL: "redis://" + testdb.Silent(t) + "," + sentinel.Address + "?master_name=main", Owner: "a"}
	store, err := redis.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Apply(put("k", "v"), true); err != nil {
		t.Error(err)
	}
	failover()
	if store.Apply(put("k", "lost"), true) == nil {
		t.Error("a master that is dead has taken a commit")
	}
	_ = store.Close() // it has failed
	if store, err = redis.Open(o); err != nil {
		t.Fatal(err)
	}
	want(t, store, "k", "v")
	mustClose(t, store)
}
