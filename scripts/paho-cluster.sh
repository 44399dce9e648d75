#!/usr/bin/env bash
# A broker for paho.sh: a cluster of three data nodes, behind an edge node on PORT, so that every client is proxied.
#   scripts/paho-cluster.sh PORT DATA    (see paho-cluster in the Makefile)
# It also uses the six ports after PORT. LINNET selects another binary.
set -euo pipefail
port=$1 data=$2 linnet=${LINNET:-bin/linnet}
pids=()
trap 'kill "${pids[@]}" 2>/dev/null; wait' EXIT
trap 'exit 0' TERM

peers=127.0.0.1:$((port + 4)),127.0.0.1:$((port + 5)),127.0.0.1:$((port + 6))
for node in 1 2 3; do
	"$linnet" serve -c scripts/paho.yaml -p "127.0.0.1:$((port + node))" --admin 127.0.0.1:0 --data "$data/$node" \
		--cluster "127.0.0.1:$((port + 3 + node))" --cluster-peers "$peers" &
	pids+=($!)
done
until "$linnet" cluster status --data "$data/1" --wait 1m; do
	kill -0 "${pids[@]}"
	sleep 0.2
done
"$linnet" serve -c scripts/paho.yaml -p "127.0.0.1:$port" --data "$data/edge" --cluster-join "$peers" &
pids+=($!)
wait
