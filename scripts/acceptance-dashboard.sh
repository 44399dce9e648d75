#!/usr/bin/env bash
# Tests the dashboard under load, and its bridge forms against RabbitMQ, Apache Kafka and Apache RocketMQ. Maven downloads
# the last two (138 MB). Needs Java 25 and Maven. Arguments are passed to "go test".
set -euo pipefail
cd "$(dirname "$0")/.."
classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
for server in kafka rocketmq; do
	mvn -q -B -f "hooks/bridge/$server/testdata/pom.xml" dependency:build-classpath -Dmdep.outputFile="$classes/$server" >/dev/null
done
LINNET_TEST_KAFKA_CLASSPATH=$(cat "$classes/kafka") LINNET_TEST_ROCKETMQ_CLASSPATH=$(cat "$classes/rocketmq") \
	${GO:-go} test -C dashboard/browser -mod=mod -tags acceptance -count 1 -timeout 50m -run 'TestCrowd|TestSlowLine|TestQueueForm' -v "$@" .
