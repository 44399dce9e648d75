#!/usr/bin/env bash
# Tests the RocketMQ bridge against Apache RocketMQ, which Maven downloads (95 MB). Needs Java 25
# and Maven. Takes a few minutes. Arguments are passed to "go test".
set -euo pipefail
cd "$(dirname "$0")/.."
classpath=$(mktemp)
trap 'rm -f "$classpath"' EXIT
mvn -q -B -f hooks/bridge/rocketmq/testdata/pom.xml dependency:build-classpath -Dmdep.outputFile="$classpath" >/dev/null
${GO:-go} build -o bin/linnet ./cmd/linnet
LINNET_TEST_PROGRAM=$PWD/bin/linnet LINNET_TEST_ROCKETMQ_CLASSPATH=$(cat "$classpath") ${GO:-go} test -tags acceptance -count 1 -run TestApacheRocketMQ -timeout 30m -v "$@" ./hooks/bridge/rocketmq
