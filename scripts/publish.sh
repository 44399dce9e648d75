#!/usr/bin/env bash
# Pushes the images and the chart from scripts/dist.sh. podman and helm must be logged in:
#   scripts/publish.sh DIR REGISTRY
# REGISTRY is like ghcr.io/linnetmq. Each image is pushed as a multi-architecture manifest, tagged
# with the version, and with "latest" unless it is a prerelease or this clone has the tag of a higher
# release. The pushed chart refers to the image in REGISTRY.
set -euo pipefail
[ $# = 2 ] || { echo "usage: $0 DIR REGISTRY" >&2; exit 2; }
dir=$1 registry=$2

(cd "$dir" && sha256sum --quiet --check SHA256SUMS)
version=$(sed -n 's/.*  linnet-\(.*\)\.tgz$/\1/p' "$dir/SHA256SUMS")
tags=("$version")
latest=$("$(dirname "$0")/is-latest.sh" "$version")
[ "$latest" = false ] || tags+=(latest)

list=localhost/linnet-publish:$$
work=$(mktemp -d)
trap 'rm -rf "$work"; podman manifest rm "$list" >/dev/null 2>&1 || true' EXIT
push() {
	podman manifest create "$list" >/dev/null
	for file in "$dir/linnet_${version}_$1"_*.tar; do
		podman manifest add "$list" "docker-archive:$file" >/dev/null
	done
	for tag in "${tags[@]}"; do
		# Use Docker's format, because the OCI format has no health check.
		podman manifest push --quiet --all --format v2s2 "$list" "docker://$registry/$2:$tag"
		echo "$registry/$2:$tag"
	done
	podman manifest rm "$list" >/dev/null
}
push image linnet
push homeassistant linnet-homeassistant

chart=$dir/linnet-$version.tgz
tar -C "$work" -xzf "$chart"
if ! grep -qxF "  repository: $registry/linnet" "$work/linnet/values.yaml"; then
	sed -i "s|^  repository: .*|  repository: $registry/linnet|" "$work/linnet/values.yaml"
	chart=$work/chart.tgz
	tar -C "$work" -czf "$chart" linnet
fi
helm push "$chart" "oci://$registry/charts"
