#!/usr/bin/env bash
# Tests LDAP logins against a Samba domain controller. Needs root, and installs Samba. Arguments are passed to "go test".
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/install-test-needs.sh samba
LINNET_LONG=1 ${GO:-go} test -tags acceptance -count 1 -timeout 90m -v -run TestSamba -exec 'unshare --net' "$@" ./cmd/linnet/internal/identity/ldapauth
