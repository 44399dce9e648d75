#!/usr/bin/env bash
# Tests the Windows archive of the last commit under Wine, in a separate network, and runs the packages' tests of
# Windows' error numbers and permissions. It lists those that Wine cannot run. As root on amd64, with the
# packages iproute2, mmdebstrap, mosquitto-clients, procps and unzip. Arguments are passed to "go test".
# NEW is the directory of a release that is built already; ROOTS caches Wine.
set -euo pipefail
cd "$(dirname "$0")/.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "${ROOTS:=bin/roots}"
[ -n "${NEW:-}" ] || scripts/dist.sh -o "${NEW:=$work}" windows/amd64 >/dev/null
if [ ! -e "$ROOTS/wine.tar" ]; then
	mmdebstrap -q --variant=apt --include=wine,wine64 trixie "$work/wine.tar" # bookworm's Wine is too old for Go
	mv "$work/wine.tar" "$ROOTS"
fi
DEPLOY=$PWD/deploy NEW=$(realpath "$NEW") ROOTS=$(realpath "$ROOTS") ARCH=amd64 LINNET_TEST_APART=1 go test -C deploy/test -tags acceptance -vet=off -count 1 -timeout 60m -v \
	-exec "unshare --net sh -ec 'ip link set lo up; exec \"\$@\"' sh" -run '^TestWindows' "$@" .
