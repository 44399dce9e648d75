package main

import (
	"context"
	"net/http"
)

// area is a feature, whose operations run in order on one broker.
type area struct {
	name       string
	size       int                  // the smaller one
	settings   func(*broker) string // added to the configuration; may be nil
	operations []operation
}

// operation is the arguments of a command, GET and a path, or the name of a step.
type operation struct {
	text      string
	run       step
	limit     float64
	readsOnly bool
}

// each is a step whose job grows with the size.
func each(name string, run step) operation {
	return operation{text: name, run: run, limit: growingLimit}
}

// readAll lists, searches or counts everything.
func readAll(text string) operation {
	return operation{text: text, limit: growingLimit, readsOnly: true}
}

// changeAll changes or deletes everything.
func changeAll(text string) operation { return operation{text: text, limit: growingLimit} }

// The job of these is the same at both sizes.
func readOne(text string) operation   { return operation{text: text, limit: sameLimit, readsOnly: true} }
func changeOne(text string) operation { return operation{text: text, limit: sameLimit} }

func fixed(settings string) func(*broker) string { return func(*broker) string { return settings } }

// stoppedTarget is an address at which nothing listens.
const stoppedTarget = "http://127.0.0.1:1/"

var areas = []area{
	{name: "sessions", size: 3000, operations: []operation{
		each("create durable sessions", connectDevices(offline, subscriptions)),
		each("broadcast", func(ctx context.Context, b *broker) error {
			return b.request(ctx, http.MethodPost, "publish", `{"topic":"cmd/all","payload":"stop","qos":1}`)
		}),
		readOne("status"), readOne("GET /metrics"), readOne("sessions list"), readOne("sessions show device-1"), readOne("sessions queue device-1"),
		readOne("why --topic cmd/1"),
		readAll("sessions list -n 0"), readAll("sessions list -n 0 --sort queued"), readAll("sessions list -s device-1"), readAll("clients list --all -n 0"),
		readAll("subscriptions list -n 0"), readAll("subscriptions list --topic cmd/all -n 0"), readAll("GET clients?recent=true&sort=queued&limit=50"),
		each("restart", restart),
		changeOne("sessions purge device-1 --yes"), changeOne("sessions delete device-1 --yes"),
		changeAll("sessions purge --all --topic cmd/all --yes"), changeAll("sessions delete --offline --yes"),
	}},
	{name: "connections", size: 500, operations: []operation{
		each("connect", connectDevices(online, subscriptions)),
		readOne("status"), readOne("GET /metrics"), readOne("clients list"), readOne("clients show device-1"), readOne("alarms"),
		readAll("clients list -n 0"), readAll("clients list -n 0 --silent 1h"), readAll("connections"),
		changeOne("clients disconnect device-1"), changeAll("reload"), changeAll("config set limits.message_rate.per_second=100000"),
	}},
	{name: "retained", size: 20_000, operations: []operation{
		each("publish", publishReadings("state/H/N", true)),
		readOne("retained get state/1/1"), readOne("retained list"), readOne("GET topics/tree?limit=100"), readOne("status"),
		readAll("retained list -n 0"), readAll("retained export"), changeAll("backup --output backup.tar"),
		each("restart", restart),
		changeOne("retained set state/1/1 on"), changeAll("retained delete state/# --yes"),
	}},
	{name: "history", size: 30_000, settings: fixed("history: [{name: h, filters: [meter/#], keep: {age: 7d}}]"), operations: []operation{
		each("publish", publishReadings("meter/H", false)),
		readOne("history"), readOne("history export --last 1"), readOne("GET history/messages?filter=meter/%23&limit=100"), readOne("topics show meter/1"),
		readAll("history export"), readAll("history export meter/1 --csv"),
		each("restart", restart),
		changeAll("history delete meter/# --yes"),
	}},
	{name: "delayed", size: 5000, operations: []operation{
		each("publish", publishReadings("$delayed/3600/pump/N", false)),
		readOne("delayed list"), readAll("delayed list -n 0"),
		each("restart", restart),
		changeAll("delayed delete --filter pump/# --yes"),
	}},
	{name: "bridge", size: 20_000, settings: fixed("bridges: [{name: b, filters: [meter/#], window: 100, http: {url: '" + stoppedTarget + "'}}]"), operations: []operation{
		each("publish", publishReadings("meter/H", false)),
		readOne("bridges"), readOne("GET /metrics"), readOne("sessions queue linnet:bridge:b"), readOne("bridges refused"), readOne("why --topic meter/1"),
		changeOne("bridges pause b"), each("restart", restart),
		changeAll("sessions purge linnet:bridge:b --topic meter/1 --yes"), changeAll("sessions purge linnet:bridge:b --yes"),
	}},
	{name: "consumers", size: 20_000, settings: fixed("consumers: [{name: g, filter: meter/#}]"), operations: []operation{
		each("publish", publishReadings("meter/H", false)),
		readOne("consumers"), readOne("consumers status g"),
		each("restart", restart),
		changeAll("consumers purge g --yes"),
	}},
	{
		name: "rules", size: 50,
		settings: func(b *broker) string {
			return "rules:\n" + b.lines("  - {name: rN, filters: [in/N], when: payload.temp > H, to: [{publish: out/N}]}")
		},
		operations: []operation{
			each("publish", publishReadings("in/N", false)),
			readAll("rules"), readOne("rules show r1"), readAll("GET /metrics"), readAll("config check linnet.yaml"),
			changeOne("config set limits.maximum_clients=5000"), changeOne("rules set r1 when=true"), changeAll("reload"),
			each("restart", restart),
		},
	},
	{name: "users", size: 3000, settings: fixed("access: {user_database: true}"), operations: []operation{
		each("import", func(ctx context.Context, b *broker) error {
			if err := b.write("users.jsonl", b.lines(`{"user":{"username":"user-N","login_method":"certificate"}}`)); err != nil {
				return err
			}
			_, err := b.command(ctx, []string{"users", "import", "users.jsonl"})
			return err
		}),
		changeOne("users add-rule user-1 allow publish a"),
		readOne("users list"), readOne("users show user-1"), readOne("acl explain --username user-1 --action publish --topic a"),
		readAll("users list -n 0"), readAll("users export"),
		changeOne("users disable user-1"), changeOne("users delete user-1 --yes"),
		each("restart", restart),
	}},
	{name: "bans", size: 500, operations: []operation{
		each("add through the API", requestEach(http.MethodPost, "bans", `{"client_id":"device-N"}`)),
		changeOne("bans add --client another"), readOne("GET bans?limit=50"), readAll("bans list"),
		each("restart", restart),
	}},
	{name: "tenants", size: 200, settings: fixed("tenants: {enabled: true}\naccess: {user_database: true}"), operations: []operation{
		each("create through the API", requestEach(http.MethodPost, "tenants", `{"name":"customer-N"}`)),
		readOne("tenants show customer-1"), readAll("tenants list"), readAll("GET /metrics"),
		changeOne("tenants suspend customer-1 --yes"), changeOne("tenants delete customer-1 --yes"),
		each("restart", restart),
	}},
	{name: "sites", size: 500, operations: []operation{
		each("connect and leave", connectDevices(site, siteState)),
		readAll("sites"), readAll("GET /metrics"), changeOne("sites retire device-1"),
		each("restart", restart),
	}},
}
