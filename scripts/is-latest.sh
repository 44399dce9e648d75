#!/usr/bin/env bash
# Prints true if a version should be published as "latest", and false otherwise:
#   scripts/is-latest.sh VERSION
# It is false for a prerelease, and if this clone has the tag of a higher release.
set -euo pipefail
[[ $# = 1 && $1 =~ ^v?[0-9]+\.[0-9]+\.[0-9]+(-.+)?$ ]] || { echo "usage: $0 VERSION" >&2; exit 2; }
tag=v${1#v}
cd "$(dirname "$0")/.."

if [[ $tag == *-* ]]; then
	echo false
	exit
fi
if [ "$(git rev-parse --is-shallow-repository)" != false ]; then
	echo "$0: needs a full clone with all tags, to compare $tag with the other releases" >&2
	exit 1
fi
highest=$({ echo "$tag"; git tag; } | grep -xE 'v[0-9]+\.[0-9]+\.[0-9]+' | sort -V | tail -n 1)
if [ "$highest" = "$tag" ]; then echo true; else echo false; fi
