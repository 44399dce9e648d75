#!/usr/bin/env bash
# Tests the Kafka bridge against Apache Kafka, which Maven downloads (43 MB). Needs Java 25 and
# Maven. Takes a few minutes. Arguments are passed to "go test".
set -euo pipefail
cd "$(dirname "$0")/.."
classpath=$(mktemp)
trap 'rm -f "$classpath"' EXIT
mvn -q -B -f hooks/bridge/kafka/testdata/pom.xml dependency:build-classpath -Dmdep.outputFile="$classpath" >/dev/null
${GO:-go} build -o bin/linnet ./cmd/linnet
LINNET_TEST_PROGRAM=$PWD/bin/linnet LINNET_TEST_KAFKA_CLASSPATH=$(cat "$classpath") ${GO:-go} test -tags acceptance -count 1 -run TestApacheKafka -timeout 30m -v "$@" ./hooks/bridge/kafka
