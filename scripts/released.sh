#!/usr/bin/env bash
# Records a release's stores, its interfaces and its installations under test/released, using that
# release's source code and binary:
#   scripts/released.sh VERSION COMMIT
# docs/dev/releasing.md has the remaining steps.
# Wait a minute before running the tests: a Will and the delayed messages in the stores must be due.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# = 2 ] || { echo "usage: $0 VERSION COMMIT" >&2; exit 2; }
version=$1 commit=$2
git cat-file -e "$commit:test/released/record_test.go" ||
	{ echo "$0: only a commit with this file can be recorded" >&2; exit 1; }

work=$(mktemp -d)
trap 'git worktree remove --force "$work/tree"; rm -rf "$work"' EXIT
git worktree add --quiet --detach "$work/tree" "$commit"
export CGO_ENABLED=0 # like a release, so that nothing is compiled twice
go test -C "$work/tree" -timeout 30m -count 1 -run TestReleased/record ./test/released -record "$work/$version"
go build -C "$work/tree" -o "$work/linnet" ./cmd/linnet
go test -timeout 30m -count 1 -run TestInstallations ./test/released/installations -record "$version" -program "$work/linnet"
previous=$(dirname test/released/testdata/*/breaks.txt)
mv -T "$work/$version" "test/released/testdata/$version" # fails if the release is already recorded
git mv "$previous"/programs "$previous"/routes*.txt "test/released/testdata/$version"
git rm --quiet "$previous"/*.txt # only the last release's interfaces are checked
echo "$version $(git rev-parse --short=8 "$commit^{commit}")" >>test/program/releases.txt
