#!/usr/bin/env bash
# Starts the release files that scripts/dist.sh built for this host's platform:
#   scripts/smoke-test.sh DIR PLATFORM
# PLATFORM is like linux/arm64. The binary in the archive must report the release's version, and deliver a retained
# message after a restart. On Linux, so must the binary in the Debian package and both images, which needs dpkg-deb
# and podman. Nothing is installed, but the images stay in podman's storage.
set -euo pipefail
[[ $# = 2 && $2 == */* ]] || { echo "usage: $0 DIR PLATFORM" >&2; exit 2; }
dir=$(cd "$1" && pwd) os=${2%/*} arch=${2#*/}
version=$(sed -n 's/.*  linnet-\(.*\)\.tgz$/\1/p' "$dir/SHA256SUMS")

work=$(mktemp -d)
cd "$work"
pid='' container=''
clean_up() {
	[ -z "$pid" ] || stop_binary
	[ -z "$container" ] || podman rm --force --volumes "$container" >/dev/null
	cd /
	rm -rf "$work"
}
trap clean_up EXIT

fail() {
	echo "$0: $*" >&2
	if [ -n "$container" ]; then podman logs "$container" >&2; elif [ -n "$pid" ]; then cat log >&2; fi
	exit 1
}

# await repeats a command until it succeeds.
await() {
	local deadline=$((SECONDS + 120))
	until "$@" >/dev/null 2>&1; do
		[ -z "$pid" ] || kill -0 "$pid" 2>/dev/null || fail "the broker exited"
		[ $SECONDS -lt $deadline ] || fail "timed out waiting for: $*"
		sleep 0.2
	done
}

# check tests the running broker. Its arguments are a function that restarts it, and the command that runs linnet.
check() {
	local restart=$1 reported
	shift
	reported=$("$@" version)
	# Without a tag, the files and the binary describe the commit in different ways.
	[[ $reported == "linnet $version "* || $version == *-dev.* ]] || fail "expected version $version, got: $reported"
	"$@" pub -h 127.0.0.1 -p "$port" -q 1 -r -t smoke -m stored || fail "cannot publish"
	"$restart"
	[ "$("$@" sub -h 127.0.0.1 -p "$port" -t smoke -C 1 -W 60)" = stored ] || fail "the retained message was lost"
}

stop_binary() {
	kill "$pid" 2>/dev/null || true
	wait "$pid" || true # on Windows, kill is not a graceful shutdown
	pid=
}

read_port() {
	port=$(sed -nE 's,.*mqtt://127\.0\.0\.1:([1-9][0-9]*).*,\1,p' log | sed -n 1p)
	[ -n "$port" ]
}

restart_binary() {
	[ -z "$pid" ] || stop_binary
	: >log
	"$binary" serve --data data --host 127.0.0.1 -p 0 -ws off --admin off >>log 2>&1 &
	pid=$!
	await read_port
	await "$binary" healthcheck "127.0.0.1:$port"
}

check_binary() {
	binary=$1
	restart_binary
	check restart_binary "$binary"
	stop_binary
	rm -r data
	echo "ok $binary"
}

restart_container() {
	podman restart "$container" >/dev/null
	await podman healthcheck run "$container"
}

# check_image takes the kind of image, and optionally a command that replaces the image's own.
check_image() {
	local file=linnet_${version}_$1_$arch.tar
	shift
	container=$(podman create --network none "docker-archive:$dir/$file" ${1+"$@"})
	port=1883
	restart_container
	check restart_container podman exec "$container" linnet
	podman rm --force --volumes "$container" >/dev/null
	container=
	echo "ok $file"
}

mkdir archive
if [ "$os" = windows ]; then
	unzip -q "$dir/linnet_${version}_${os}_$arch.zip" -d archive
	check_binary archive/linnet.exe
else
	tar -C archive -xzf "$dir/linnet_${version}_${os}_$arch.tar.gz"
	check_binary archive/linnet
fi
if [ "$os" = linux ]; then
	dpkg-deb --extract "$dir"/linnet_*_"$arch.deb" package
	check_binary package/usr/bin/linnet
	check_image image
	check_image homeassistant serve # its own command needs Home Assistant's Supervisor
fi
