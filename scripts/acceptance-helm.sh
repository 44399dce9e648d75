#!/usr/bin/env bash
# Tests the Helm chart with Kubernetes' API server, its controllers and CoreDNS, in separate namespaces. As root, with the
# packages curl, iproute2 and mosquitto-clients, and with these programs from conda-forge in PATH:
#   micromamba create -p DIR -c conda-forge kubernetes-server=1.34.3 kubernetes-client=1.34.3 kubernetes-helm etcd coredns
# Arguments are passed to "go test". NEW and OLD are directories of releases that are built already, and
# CHART replaces the chart in NEW, for example with deploy/helm/linnet.
set -euo pipefail
cd "$(dirname "$0")/.."
for p in coredns curl etcd helm ip kube-apiserver kube-controller-manager kubectl mosquitto_sub; do
	command -v $p >/dev/null || { echo "$0 needs $p: see its first lines" >&2; exit 1; }
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
ARCH=$(go env GOARCH)
[ -n "${NEW:-}" ] || scripts/dist.sh -o "${NEW:=$work/new}" "linux/$ARCH" >/dev/null
[ -e "${OLD:=${ROOTS:-$PWD/bin/roots}/0.9.0}/SHA256SUMS" ] || scripts/dist.sh -o "$OLD" -r d4ce673b "linux/$ARCH" >/dev/null
NEW=$(realpath "$NEW") OLD=$(realpath "$OLD")
CHART=$(realpath "${CHART:-$(ls "$NEW"/linnet-*.tgz)}")
export ARCH NEW OLD CHART LINNET_TEST_APART=1
# shellcheck disable=SC2016 # for the inner shell
echo 'mount -t tmpfs tmpfs /run; ip link set lo up; "$@"; exit' >"$work/apart" # the shell stays, to reap orphans
go test -C deploy/test -tags acceptance -vet=off -count 1 -timeout 60m -v -run '^TestHelm' \
	-exec "unshare --net --pid --mount-proc --kill-child sh -e $work/apart" "$@" .
