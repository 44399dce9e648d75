#!/usr/bin/env bash
# Measures how much a home's broker writes to its disk, including the file system's journal:
#   sudo bench/writes/writes.sh ./linnet
# Fifty devices each retain 200 bytes every five seconds, for one durable subscriber. Each setup has its own broker and
# its own ext4 on a loop device, whose counter is extrapolated to a day. It needs Linux, and takes three minutes.
set -euo pipefail
linnet=$(realpath "${1:?usage: $0 LINNET}")
PATH=$PATH:/usr/sbin
devices=50 period=5 warmup=40 seconds=120
rounds=$(((warmup + seconds) / period))

# device publishes a reading in each round.
device() {
	for ((round = 0; round < rounds; round++)); do
		head -c 150 /dev/urandom | base64 -w 0
		echo
		sleep $period
	done | "$linnet" pub "$@" -r -l
}

# written prints the bytes written to a block device: https://docs.kernel.org/block/stat.html
written() { awk '{ printf "%.0f", $7 * 512 }' "/sys/block/${1#/dev/}/stat"; }

# measure NAME PORT SETTING [QOS] prints the result of one setup. Without QOS, it has no clients.
measure() (
	name=$1 port=$2 setting=$3 qos=${4:-} clients=()
	dir=$(mktemp -d)
	trap 'kill $(jobs -p) 2>/dev/null || true; wait; umount "$dir/disk" || true; rm -rf "$dir"' EXIT
	mkdir "$dir/disk"
	mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 "$dir/image" 4G >/dev/null
	flock "$0" mount -o loop "$dir/image" "$dir/disk"
	disk=$(findmnt -no SOURCE "$dir/disk")
	env "LINNET_STORE_$setting" "$linnet" serve --host 127.0.0.1 -p "$port" --wsport off --admin "127.0.0.1:$((port + 1))" \
		--data "$dir/disk/data" 2>"$dir/log" &
	broker=$!
	until grep -qs '"msg":"ready"' "$dir/log"; do
		kill -0 $broker || { cat "$dir/log" >&2; exit 1; }
		sleep 0.1
	done
	if [ -n "$qos" ]; then
		"$linnet" sub -p "$port" -q "$qos" -c -i hub -t 'home/#' -C $((devices * rounds)) -W $((2 * rounds * period)) >/dev/null &
		clients+=($!)
		for ((i = 0; i < devices; i++)); do
			sleep 0.1 # spreads the devices over a period
			device -p "$port" -q "$qos" -t "home/$i" &
			clients+=($!)
		done
	fi
	sleep $((warmup - 2 * period))
	before=$(written "$disk")
	sleep $seconds
	megabytes=$((($(written "$disk") - before) * 86400 / seconds / 1000000))
	anonymous=$(awk '/^RssAnon/ { printf "%.1f", $2 * 1024 / 1e6 }' /proc/$broker/status)
	for client in "${clients[@]}"; do
		wait "$client" # the subscriber fails if it misses a message
	done
	echo "$name: $megabytes MB per day, $anonymous MB of anonymous memory, $(du -sB MB "$dir/disk/data" | cut -f 1) on disk"
)

measure idle 18830 DURABILITY=fsync &
measure qos0 18832 DURABILITY=fsync 0 &
measure qos1 18834 DURABILITY=fsync 1 &
measure qos1-os 18836 DURABILITY=os 1 &
measure qos1-delay 18838 SYNC_DELAY=1s 1 &
status=0
for job in $(jobs -p); do wait "$job" || status=1; done
exit $status
