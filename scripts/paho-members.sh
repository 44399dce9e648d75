#!/usr/bin/env bash
# A broker for paho.sh: three members behind HAProxy with the file of docs/scale/members.md, without TLS and HTTP checks.
#   scripts/paho-members.sh PORT DATA    (see paho-members in the Makefile)
# It also uses the six ports after PORT. LINNET selects another binary.
set -euo pipefail
port=$1 data=$2 linnet=${LINNET:-bin/linnet}
pids=()
trap 'kill "${pids[@]}" 2>/dev/null; wait' EXIT
trap 'exit 0' TERM

mkdir -p "$data"
# shellcheck disable=SC2016 # the backticks are Markdown's
sed -n '/^```haproxy/,/^```$/{/^```/!p}' docs/scale/members.md | sed "s/bind :8883.*/bind 127.0.0.1:$port/; s/send-proxy-v2 //; s/ port 8083//; /httpchk/d" >"$data/haproxy.cfg"
peers=a=127.0.0.1:$((port + 4)),b=127.0.0.1:$((port + 5)),c=127.0.0.1:$((port + 6))
own=$port
for name in a b c; do
	own=$((own + 1))
	sed -i "s/$name.example:1883/127.0.0.1:$own/" "$data/haproxy.cfg"
	"$linnet" serve -c scripts/paho.yaml -p "127.0.0.1:$own" --admin 127.0.0.1:0 --data "$data/$name" --member "$name" --member-peers "$peers" &
	pids+=($!)
done
until "$linnet" members status --data "$data/a" --wait 1m; do
	kill -0 "${pids[@]}"
	sleep 0.2
done
haproxy -db -f "$data/haproxy.cfg" &
pids+=($!)
wait
