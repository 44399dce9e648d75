#!/usr/bin/env bash
# Records what a release promises in test/released/testdata, from its own source
# code and by its own program:
#   scripts/released.sh VERSION COMMIT
# The tests can read its stores a minute later, when a Will and the delayed messages in them are due.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# = 2 ] || { echo "usage: $0 VERSION COMMIT" >&2; exit 2; }
version=$1 commit=$2
git cat-file -e "$commit:test/released/record_test.go" ||
	{ echo "$0: only a commit with this file can be recorded" >&2; exit 1; }

work=$(mktemp -d)
trap 'git worktree remove --force "$work/tree"; rm -rf "$work"' EXIT
git worktree add --quiet --detach "$work/tree" "$commit"
export CGO_ENABLED=0 # as Linnet is released, so that nothing is compiled twice
go test -C "$work/tree" -timeout 30m -count 1 -run TestReleased/record ./test/released -record "$work/$version"
mv -T "$work/$version" "test/released/testdata/$version" # fails where one is
