#!/usr/bin/env bash
# Builds the last commit as a release, and installs, upgrades and removes it with each method in
# docs/guides/deploying.md, in separate containers and a separate network. As root on Debian, with the packages
#   aardvark-dns curl docker-registry iproute2 iptables lintian mmdebstrap mosquitto-clients netavark
#   podman procps qemu-user runc systemd-container unzip
# and actionlint, docker-compose, etcd, helm, kube-apiserver and kubectl in PATH (conda-forge has them).
# Arguments are passed to "go test". PLATFORMS selects the platforms. NEW and OLD are directories of releases
# that are built already, OLD with a lower version; ROOTS caches the target root file systems.
set -euo pipefail
cd "$(dirname "$0")/.."

missing=()
for p in actionlint curl docker-compose docker-registry etcd helm ip kube-apiserver kubectl lintian mmdebstrap mosquitto_sub pgrep podman qemu-arm runc systemd-nspawn unzip; do
	command -v $p >/dev/null || missing+=("$p")
done
[ ${#missing[@]} = 0 ] || { echo "$0 needs ${missing[*]}: see its first lines" >&2; exit 1; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
ARCH=$(go env GOARCH)
export ARCH DEPLOY=$PWD/deploy ROOTS=${ROOTS:-$PWD/bin/roots}
if [ -z "${NEW:-}" ]; then
	export NEW=$work/new
	# shellcheck disable=SC2086 # a list
	scripts/dist.sh -o "$NEW" ${PLATFORMS:-linux/amd64 linux/arm64 linux/arm windows/$ARCH} >/dev/null
fi
if [ -z "${OLD:-}" ]; then
	export OLD=$work/old
	go run -C tools/dist -trimpath . -source "$PWD" -out "$OLD" -version 0.0.1 "linux/$ARCH" >/dev/null
fi
mkdir -p "$ROOTS"
NEW=$(realpath "$NEW") OLD=$(realpath "$OLD") ROOTS=$(realpath "$ROOTS") # the tests run in other folders
root() { [ -e "$ROOTS/$1.tar" ] || { mmdebstrap -q --variant=apt --include="$3" "$2" "$work/root.tar" && mv "$work/root.tar" "$ROOTS/$1.tar"; }; }
root debian bookworm systemd,systemd-sysv,dbus,adduser

export CONTAINERS_STORAGE_CONF=$work/storage.conf CONTAINERS_CONF=$work/containers.conf LINNET_TEST_APART=1
printf '[storage]\ndriver = "overlay"\ngraphroot = "%s/images"\nrunroot = "/run/images"\n' "$work" >"$CONTAINERS_STORAGE_CONF"
# Unlike crun, runc also works on hosts that mount both versions of cgroups.
printf '[engine]\nruntime = "runc"\ncgroup_manager = "cgroupfs"\nevents_logger = "file"\n[network]\nnetwork_backend = "netavark"\nnetwork_config_dir = "%s/networks"\n' "$work" >"$CONTAINERS_CONF"
# Podman's default limits may exceed those of the host, and containers then fail to start.
printf '[containers]\ndefault_ulimits = ["nofile=%s", "nproc=4096:4096"]\n' "$(ulimit -Hn):$(ulimit -Hn)" >>"$CONTAINERS_CONF"
# shellcheck disable=SC2016 # for the inner shell
echo 'mount -t tmpfs tmpfs /run; ip link set lo up; exec "$@"' >"$work/apart"
go test -C deploy/test -tags acceptance -vet=off -count 1 -timeout 90m -v -skip '^Test(VM|App|Windows|Helm)' -exec "unshare --net --mount sh -e $work/apart" "$@" .
