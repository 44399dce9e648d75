#!/usr/bin/env bash
# Builds the release files from a tag or commit, by default the last commit:
#   scripts/dist.sh [-o DIR] [-r TAG] [PLATFORM...]
# DIR defaults to bin/dist. Platforms are written like linux/arm64; the default is all of them.
# It needs git and Go, and no network once the modules are cached. The build is reproducible
# for a given commit and Go version.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)

out=
revision=HEAD
while getopts o:r: flag; do
	case $flag in
	o) out=$OPTARG ;;
	r) revision=$OPTARG ;;
	*) echo "usage: $0 [-o DIR] [-r TAG] [PLATFORM...]" >&2; exit 2 ;;
	esac
done
shift $((OPTIND - 1))
commit=$(git -C "$root" rev-parse --verify --quiet "$revision^{commit}") || { echo "$0: there is no tag or commit $revision" >&2; exit 1; }
if [ -z "$out" ]; then
	out=$root/bin/dist
	rm -rf "$out"
fi
mkdir -p "$out"
out=$(cd "$out" && pwd)

# Build from a clone, which excludes uncommitted changes.
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git clone --quiet --shared --no-checkout --config core.autocrlf=false "$root" "$source"
git -C "$source" checkout --quiet --detach "$commit"
# The tool runs on the host, whatever the target platform, and needs no C compiler.
CGO_ENABLED=0 GOOS='' GOARCH='' go run -C "$source/tools/dist" -trimpath . -source "$source" -out "$out" "$@"
