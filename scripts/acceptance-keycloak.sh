#!/usr/bin/env bash
# Tests single sign-on against Keycloak, which Maven downloads (about 160 MB). Needs Java 25, Maven,
# Chromium and nginx. Takes a few minutes. Arguments are passed to "go test".
set -euo pipefail
cd "$(dirname "$0")/.."
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT
(cd "$home" && mvn -q -B dependency:copy -Dartifact=org.keycloak:keycloak-quarkus-dist:26.4.7:tar.gz -DoutputDirectory="$home")
tar -xzf "$home"/*.tar.gz -C "$home" --strip-components 1
mkdir -p "$home/data/import"
LINNET_TEST_KEYCLOAK=$home ${GO:-go} test -C dashboard/browser -mod=mod -tags acceptance -count 1 -run TestKeycloak -timeout 30m -v "$@" .
