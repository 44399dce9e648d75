package commands

// examples are the command lines in the help, by command path. Some commands define their own.
var examples = map[string][]string{
	"": {
		"linnet",
		"linnet setup",
		"linnet -c linnet.yaml",
		"linnet status",
		"linnet sub -t 'sensors/#' -v",
		"linnet pub -t sensors/attic/temp -m 21.5",
	},
	"serve": {
		"linnet serve -c linnet.yaml",
		"linnet serve -p 1884 --password-file users",
		"linnet serve --cert certs/server.pem --key certs/server.key",
	},
	"config": {
		"linnet config check linnet.yaml",
		"linnet config doc listeners",
		"linnet config default > linnet.yaml",
	},
	"config check":   {"linnet config check linnet.yaml"},
	"config default": {"linnet config default > linnet.yaml"},
	"config import": {
		"linnet config import --dir broker mosquitto /etc/mosquitto/mosquitto.conf",
		"linnet config import --dir broker emqx /etc/emqx/emqx.conf",
	},
	"reload": {
		"linnet reload",
		"linnet reload --restart",
	},
	"upgrade": {
		"linnet upgrade",
		"linnet upgrade --data /var/lib/linnet",
	},
	"service": {
		"linnet service install",
		"linnet service remove",
	},
	"pub": {
		"linnet pub -t sensors/attic/temp -m 21.5",
		"linnet pub -t devices/lamp/state -m on -q 1 -r",
		"linnet pub -h broker.example.com --tls -u alice --pw-file password.txt -t firmware -f image.bin",
	},
	"sub": {
		"linnet sub -t 'sensors/#' -v",
		"linnet sub -t 'sensors/#' --since 1h -F '%I %t %p'",
		"linnet sub -t 'jobs/#' -q 1 -i worker1 -c -x 7d",
	},
	"bench": {
		"linnet bench p2p -clients 10 -qos 1 -duration 30s",
		"linnet bench fanout -subscribers 1000 -size 1KiB",
		"linnet bench latency -rate 5000 tcp://127.0.0.1:1884",
	},
	"clients": {
		"linnet clients",
		"linnet clients --search sensor --sort queued",
		"linnet clients show sensor1",
	},
	"clients show":       {"linnet clients show sensor1"},
	"clients disconnect": {"linnet clients disconnect sensor1 --reason maintenance"},
	"sessions": {
		"linnet sessions --sort queued",
		"linnet sessions delete sensor1",
	},
	"sessions delete": {
		"linnet sessions delete sensor1 sensor2",
		"linnet sessions delete --offline --username test",
	},
	"subscriptions": {
		"linnet subscriptions --client sensor1",
		"linnet subscriptions --topic sensors/attic/temp",
	},
	"subscriptions add": {"linnet subscriptions add sensor1 'commands/#' --qos 1"},
	"topics": {
		"linnet topics",
		"linnet topics sensors/",
		"linnet topics busiest",
	},
	"topics busiest": {"linnet topics busiest --sort bytes -n 20"},
	"topics watch":   {"linnet topics watch 'sensors/#' 'alarms/#'"},
	"retained": {
		"linnet retained 'devices/#'",
		"linnet retained get devices/lamp/state",
	},
	"retained delete": {
		"linnet retained delete devices/lamp/state",
		"linnet retained delete 'test/#' --yes",
	},
	"retained export": {"linnet retained export > retained.jsonl"},
	"retained import": {"linnet retained import < retained.jsonl"},
	"consumers": {
		"linnet consumers",
		"linnet consumers add ingest 'filter=meter/#' order=topic",
	},
	"history": {
		"linnet history",
		"linnet history export 'sensors/#' --since 7d --csv",
	},
	"history export": {
		"linnet history export 'sensors/#' --since 7d --csv > week.csv",
		"linnet history export --last 1",
	},
	"delayed": {
		"linnet delayed",
		"linnet delayed delete --filter 'reminders/#'",
	},
	"stats": {
		"linnet stats",
		"linnet stats --all",
		"linnet stats --json --api https://broker.example.com:8081 --api-key-file key",
	},
	"top": {
		"linnet top",
		"linnet top --json --every 10s --rounds 6",
	},
	"alarms": {
		"linnet alarms",
		"linnet alarms --past",
	},
	"sites":        {"linnet sites", "linnet sites --offline"},
	"sites retire": {"linnet sites retire north"},
	"healthcheck": {
		"linnet healthcheck",
		"linnet healthcheck broker.example.com:1883 --timeout 2s",
		"linnet healthcheck --data test-broker --wait 30s",
	},
	"connections": {
		"linnet connections --refused",
		"linnet connections --search sensor1",
	},
	"drops": {
		"linnet drops --search sensor1",
		"linnet drops --by-reason",
	},
	"why": {
		"linnet why --client dashboard --topic sensors/attic/temp",
		"linnet why --client dashboard --topic camera/door --publisher camera1 --size 2MiB",
	},
	"trace": {
		"linnet trace --client sensor1",
		"linnet trace --topic 'alarms/#' --payload --for 10m",
	},
	"changes": {"linnet changes --since 7d"},
	"users": {
		"linnet users --search sensor",
		"linnet users add viewer --read-only --subscribe '#'",
		"linnet users disable sensor1",
	},
	"users add": {
		"linnet users add viewer --read-only --subscribe '#'",
		"linnet users add sensor1 --generate-password --role device --expires 365d",
	},
	"users set":      {"linnet users set alice --add-role operator --read-only=false"},
	"users add-rule": {"linnet users add-rule alice deny subscribe 'cameras/#'"},
	"users import": {
		"linnet users import devices.csv",
		"linnet users import --format passwd /etc/mosquitto/passwd",
		"linnet users import --format acl /etc/mosquitto/acl",
	},
	"groups": {
		"linnet groups add staff --role operator",
		"linnet users set alice --add-group staff",
	},
	"roles": {
		"linnet roles add device --publish 'sensors/%u/#' --subscribe 'commands/%u/#'",
		"linnet roles show device",
	},
	"tenants": {
		"linnet tenants create acme --connections 1000 --queued-bytes 100MiB",
		"linnet tenants show acme",
		"linnet keys create portal --tenant acme --scope admin",
	},
	"passwd": {
		"linnet passwd add users alice",
		"linnet passwd list users",
	},
	"passwd add": {
		"linnet passwd add users alice",
		"linnet passwd add users viewer --read-only --password-file password.txt",
	},
	"passwd generate": {"linnet passwd generate users device1 device2"},
	"acl":             {"linnet acl explain -c linnet.yaml --username alice --action publish --topic home/door"},
	"acl explain": {
		"linnet acl explain -c linnet.yaml --username alice --action publish --topic home/door",
		"linnet acl explain --acl-file acl.conf --client sensor1 --action subscribe --topic 'commands/#'",
	},
	"certs": {
		"linnet certs add boiler --out boiler",
		"linnet certs --host broker.example.com",
		"linnet certs --client sensor1 --client sensor2",
	},
	"certs sign": {
		"linnet certs sign pump-7.csr --name pump-7",
		"linnet certs sign pump-7.csr --name pump-7 --days 730 --out renewed.pem",
	},
	"certs list": {
		"linnet certs list",
		"linnet certs list --dir devices --json",
	},
	"certs revoke": {
		"linnet certs revoke pump-7",
		"linnet certs revoke --serial 5F3A9C --crl /etc/linnet/crl.pem",
	},
	"certs crl": {
		"linnet certs crl",
		"linnet certs crl --days 90",
	},
	"keys": {
		"linnet keys",
		"linnet keys create prometheus --scope metrics",
	},
	"keys create": {
		"linnet keys create prometheus --scope metrics",
		"linnet keys create deploy --scope admin --expires 90d",
	},
	"bans": {
		"linnet bans",
		"linnet bans add --client sensor1 --for 1d",
	},
	"bans add": {
		"linnet bans add --client sensor1 --for 1d",
		"linnet bans add --network 192.0.2.0/24 --reason scanner",
	},
	"bans remove": {"linnet bans remove --client sensor1"},
	"rules": {
		"linnet rules",
		"linnet rules try -c linnet.yaml -t sensors/attic/temp -m 31",
	},
	"rules try": {
		"linnet rules try -c new.yaml -t sensors/attic/temp -m 31",
		"linnet rules try -c new.yaml --rule hot --listen 5s",
	},
	"bridges": {
		"linnet bridges",
		"linnet bridges try cloud",
		"linnet bridges pause cloud",
	},
	"bridges refused": {
		"linnet bridges refused",
		"linnet bridges refused cloud",
		"linnet bridges refused resend rule:hot",
	},
	"sources": {"linnet sources"},
	"cluster": {
		"linnet cluster status",
		"linnet cluster transfer node2:7401",
	},
	"cluster status": {"linnet cluster status --wait 2m"},
	"cluster revoke": {"linnet cluster revoke edge-1", "linnet cluster revoke --undo edge-1"},
	"cluster add":    {"linnet cluster add node4:7401"},
	"backup": {
		"linnet backup --output linnet.tar",
		"linnet backup before-upgrade",
	},
	"restore": {
		"linnet restore linnet.tar",
		"linnet restore linnet.tar --config-dir /etc/linnet --replace",
	},
	"store": {
		"linnet store check --data /var/lib/linnet",
		"linnet store compact",
	},
	"backups":          {"linnet backups"},
	"backups download": {"linnet backups download before-upgrade"},
	"backups delete":   {"linnet backups delete before-upgrade"},
	"diagnose":         {"linnet diagnose", "linnet diagnose --log linnet.log --out report.tar.gz"},
	"store convert":    {"linnet store convert --engine pebble"},
	"store backup":     {"linnet store backup /mnt/backups/linnet-monday"},
	"store restore":    {"linnet store restore /mnt/backups/linnet-monday --data restored"},
	"store import":     {"linnet store import /var/lib/mosquitto/mosquitto.db"},
	"completion": {
		"linnet completion bash > /etc/bash_completion.d/linnet",
		"linnet completion fish > ~/.config/fish/completions/linnet.fish",
	},
	"version": {"linnet version"},
}
