#!/usr/bin/env bash
# Tests the Linux archive of the last commit with Home Assistant and Node-RED, in a separate network. As root, with
# Node.js 26, Python 3.15, a C compiler, iproute2 and mosquitto-clients. Arguments are passed to "go test".
# NEW is the directory of a release that is built already; ROOTS caches the applications.
set -euo pipefail
cd "$(dirname "$0")/.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
arch=$(go env GOARCH)
mkdir -p "${ROOTS:=bin/roots}"
[ -e "$ROOTS/node-red/node_modules/.package-lock.json" ] || npm install --no-audit --no-fund --prefix "$ROOTS/node-red" node-red@5.0.12
if [ ! -e "$ROOTS/homeassistant/bin/hass" ]; then
	python3.15 -m venv "$ROOTS/homeassistant"
	# Home Assistant installs the last two on demand, which it cannot do in the separate network.
	"$ROOTS/homeassistant/bin/pip" install -q --no-compile homeassistant==2027.1.0 paho-mqtt==2.1.0 aiohasupervisor==0.12.0
fi
[ -n "${NEW:-}" ] || scripts/dist.sh -o "${NEW:=$work}" "linux/$arch" >/dev/null
NEW=$(realpath "$NEW") ROOTS=$(realpath "$ROOTS") ARCH=$arch DEPLOY=$PWD/deploy LINNET_TEST_APART=1 go test -C deploy/test -tags acceptance -vet=off -count 1 -timeout 30m -v \
	-exec "unshare --net sh -ec 'ip link set lo up; exec \"\$@\"' sh" -run '^TestApp' "$@" .
