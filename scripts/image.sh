#!/usr/bin/env bash
# Builds the container image with buildah, without a daemon or a registry. It then starts the
# image's entry point, runs its health check, and stops it. As root:
#   scripts/image.sh
# The host's Go installation, modules and build cache replace the golang image.
set -euo pipefail
cd "$(dirname "$0")/.."

work=$(mktemp -d)
pids=()
# Use separate storage, so that the host's images are not touched.
images() { buildah --root "$work/images" --runroot "$work/run" "$@"; }
cleanup() {
	[ ${#pids[@]} = 0 ] || kill "${pids[@]}" 2>/dev/null || true
	wait
	images rm --all >/dev/null 2>&1 || true # unmounts
	umount "$work/images/overlay" 2>/dev/null || true
	rm -rf "$work"
}
trap cleanup EXIT

# The image for the build stage is assembled from host files, with a static busybox as its shell.
base=$work/base
mkdir -p "$base/bin" "$base/tmp" "$base/etc/ssl/certs"
cp /etc/ssl/certs/ca-certificates.crt "$base/etc/ssl/certs/"
cp "$(command -v busybox)" "$base/bin/sh"
ln -s sh "$base/bin/mkdir"
container=$(images from scratch)
images copy -q "$container" "$base" / >/dev/null
images copy -q "$container" "$(go env GOROOT)" /usr/local/go >/dev/null
images config --env PATH=/usr/local/go/bin:/bin --env GOPATH=/go "$container"
images commit -q --rm "$container" "$(sed -n 's/^FROM \(.*\) AS build$/\1/p' deploy/docker/Dockerfile)" >/dev/null

go mod download # fills the module cache that the build stage mounts
images bud -q --isolation chroot --format docker --pull-never --env GOPROXY=off \
	--volume "$(go env GOMODCACHE):/go/pkg/mod" --volume "$(go env GOCACHE):/root/.cache/go-build" \
	-f deploy/docker/Dockerfile -t linnet . >/dev/null

# config prints a part of the image's configuration.
config() { images inspect --type image --format "{{.Docker.Config.$1}}" linnet; }
# words prints a list from the configuration, one item per line.
words() { images inspect --type image --format "{{range .Docker.Config.$1}}{{println .}}{{end}}" linnet | sed '/^$/d'; }
user=$(config User)
mapfile -t entrypoint < <(words Entrypoint)
mapfile -t command < <(words Cmd)
mapfile -t health < <(words Healthcheck.Test)
[ -n "$user" ] && [ "${user%%:*}" != 0 ] && [ "${health[0]}" = CMD ]

# The network has only a loopback interface, so the image's ports cannot conflict with the host's.
unshare --net sleep infinity &
pids+=($!)
network=/proc/$!/ns/net
until [ "$(readlink "$network")" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
nsenter --net="$network" busybox ip link set lo up
root=$(images mount "$(images from linnet)")
inside() { exec nsenter --net="$network" chroot --userspec="$user" "$root" "$@"; }

inside "${entrypoint[@]}" "${command[@]}" >"$work/log" 2>&1 &
broker=$!
pids+=("$broker")
for i in $(seq 100); do
	if (inside "${health[@]:1}") 2>/dev/null; then break; fi
	if [ "$i" = 100 ] || ! kill -0 "$broker" 2>/dev/null; then
		echo "the image's broker does not answer:" >&2
		cat "$work/log" >&2
		exit 1
	fi
	sleep 0.1
done
[ -s "$root/data/admin-secret" ]
kill -s "$(config StopSignal 2>/dev/null || echo TERM)" "$broker"
wait "$broker"
echo "image: built, run as $user, healthy, ended"
