package auth_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/mysql"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/auth/postgresql"
	"github.com/linnetmq/linnet/hooks/auth/redis"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testdb"
)

var plainly = directory.Options{Format: passwd.Format{Hash: "plain"}, Timeout: 30 * time.Second}

// sqlBroker has the users of a query, in the database at a URL.
func sqlBroker(t *testing.T, url, users string, o directory.Options) *broker {
	t.Helper()
	source, err := postgresql.New(postgresql.Options{URL: url, Users: users, Rights: "none", Options: o})
	if strings.HasPrefix(url, "mysql") {
		source, err = mysql.New(mysql.Options{URL: url, Users: users, Rights: "none", Options: o})
	}
	must(t, err)
	b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
	return b
}

func redisBroker(t *testing.T, o redis.Options) *broker {
	t.Helper()
	o.Options = plainly
	source, err := redis.New(o)
	must(t, err)
	b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
	return b
}

func (b *broker) loginCode(t *testing.T, name, password string) packets.Code {
	t.Helper()
	return b.dialRefused(t, "", user("of-"+name, name, password)).Connack.Code
}

// The database allows one connection of the eight that the source may have.
func TestFewerConnectionsAllowed(t *testing.T) {
	t.Parallel()
	d := databases[0]
	d.Use(t)
	must(t, d.Run("DROP ROLE IF EXISTS modest", "CREATE ROLE modest LOGIN CONNECTION LIMIT 1"))
	b := sqlBroker(t, strings.Replace(d.URL(), "mqtt@", "modest@", 1), "SELECT ${username}::text AS password FROM pg_sleep(0.005)", plainly)
	var all sync.WaitGroup
	for i := range 40 {
		all.Go(func() { wantCode(t, "a login", b.loginCode(t, fmt.Sprint(i), fmt.Sprint(i)), packets.CodeSuccess) })
	}
	all.Wait()
}

func TestFirstHostSilent(t *testing.T) {
	t.Parallel()
	databases[:2].Each(t, func(t *testing.T, d *testdb.Server) {
		o := plainly
		o.Timeout = 4 * time.Second
		b := sqlBroker(t, strings.Replace(d.EncryptedURL(), "@", "@"+testdb.Silent(t)+",", 1), "SELECT lower(${username}) AS password", o)
		eventually(t, "a login", func() bool { return b.loginCode(t, "ann", "ann") == packets.CodeSuccess })
	})
}

// Names arrive as they are in a database of another encoding, and one that its column cannot have is
// nobody's, which leaves it to the next source.
func TestNamesAndColumns(t *testing.T) {
	t.Parallel()
	const jorg, taro, id = "j\u00f6rg", "\u592a\u90ce", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	databases[:2].Each(t, func(t *testing.T, d *testdb.Server) {
		url, query := d.URL(), "SELECT 'x' FROM latin WHERE name = ${username}"
		if d.Name == "mysql" {
			must(t, d.Run("CREATE OR REPLACE TABLE latin (name varchar(9)) CHARACTER SET latin1", "INSERT INTO latin VALUES ('"+jorg+"')"))
		} else {
			must(t, d.Run("DROP DATABASE IF EXISTS latin", "CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0"))
			url, query = strings.Replace(url, "/postgres?", "/latin?", 1), "SELECT 'x' WHERE 'j' || chr(246) || 'rg' = ${username}"
			b := sqlBroker(t, url, "SELECT 'x' WHERE '"+id+"'::uuid = ${username}", plainly)
			wantCode(t, "a UUID", b.loginCode(t, id, "x"), packets.CodeSuccess)
			wantCode(t, "no UUID", b.loginCode(t, "ann", "x"), packets.ErrBadUsernameOrPassword)
		}
		b := sqlBroker(t, url, query, plainly)
		wantCode(t, jorg, b.loginCode(t, jorg, "x"), packets.CodeSuccess)
		wantCode(t, taro, b.loginCode(t, taro, "x"), packets.ErrBadUsernameOrPassword)
	})
}

func TestPasswordNotEscaped(t *testing.T) {
	t.Parallel()
	for _, login := range []string{"ann:12/hush", "ann:a@b/hush", "ann:hush/"} {
		_, pg := postgresql.New(postgresql.Options{URL: "postgres://" + login + "@localhost/home"})
		_, my := mysql.New(mysql.Options{URL: "mysql://" + login + "@localhost/home"})
		_, re := redis.New(redis.Options{URL: "redis://" + login + "@localhost/0"})
		for i, err := range []error{pg, my, re} {
			if err == nil || !strings.Contains(err.Error(), "%40") || strings.Contains(err.Error(), "hush") {
				t.Errorf("%s, %d: %v", login, i, err)
			}
		}
	}
}

func TestRedisLayouts(t *testing.T) {
	t.Parallel()
	d := databases[2]
	d.Use(t)
	for layout, commands := range map[redis.Layout][]string{
		redis.EMQX: {
			"HSET mqtt_user:lay password_hash x", "HSET mqtt_user:boss password x is_superuser 1",
			`HSET mqtt_acl:lay up/${clientid} publish down/# 1 both {"action":"all"} limited {"action":"all","qos":0} strange maybe`,
		},
		redis.GoAuth: {
			"SET lay x", "SET boss x", "SET boss:su true",
			"SADD common:wacls up/%c", "SADD lay:sacls down/# both", "SADD lay:racls down/#", "SADD lay:rwacls both",
		},
	} {
		for _, c := range commands {
			must(t, d.Run(strings.ReplaceAll(c, " ", "\n")))
		}
		b := redisBroker(t, redis.Options{URL: d.URL(), Layout: layout})
		for _, name := range []string{"lay", "nobody", "boss:su", "lay:sacls"} {
			wantCode(t, name, b.loginCode(t, name, "true"), packets.ErrBadUsernameOrPassword)
		}
		c, boss := b.dial(t, "", user("dev", "lay", "x")), b.dial(t, "", user("boss", "boss", "x"))
		for topic, want := range map[string]packets.Code{"up/dev": 0, "both": 0, "up/other": denied, "down/1": denied, "limited": denied, "strange": denied} {
			wantCode(t, string(layout)+": publish "+topic, publish(t, c, topic), want)
		}
		for filter, want := range map[string]packets.Code{"down/#": 0, "both": 0, "up/dev": denied} {
			wantCode(t, string(layout)+": subscribe "+filter, c.Subscribe(filter, 0), want)
		}
		wantCode(t, "the superuser", publish(t, boss, "down/1"), packets.CodeSuccess)
		wantTopics(t, c, "down/1")
	}
}

// The keys of users are on both servers of a cluster.
func TestRedisCluster(t *testing.T) {
	t.Parallel()
	low, high := testdb.RedisCluster(t)
	names := []string{"ann", "bob", "eve", "joe", "sue", "tom"}
	for _, name := range names {
		if low.Do(t.Context(), "set", name, "x").Err() != nil {
			must(t, high.Do(t.Context(), "set", name, "x").Err())
		}
	}
	for _, hosts := range []string{low.Address, high.Address + "," + low.Address} {
		b := redisBroker(t, redis.Options{URL: "redis://" + hosts, Layout: redis.GoAuth})
		for _, name := range names {
			wantCode(t, name, b.loginCode(t, name, "x"), packets.CodeSuccess)
		}
		wantCode(t, "nobody", b.loginCode(t, "nobody", "x"), packets.ErrBadUsernameOrPassword)
	}
}

func TestRedisSentinel(t *testing.T) {
	t.Parallel()
	master, sentinel, failover := testdb.RedisSentinel(t)
	must(t, master.Do(t.Context(), "mset", "ann", "x", "bob", "x").Err())
	b := redisBroker(t, redis.Options{URL: "redis://" + sentinel.Address + "?master_name=main", Layout: redis.GoAuth})
	wantCode(t, "before", b.loginCode(t, "ann", "x"), packets.CodeSuccess)
	failover()
	eventually(t, "a login after the failover", func() bool { return b.loginCode(t, "bob", "x") == packets.CodeSuccess })
}
