#!/usr/bin/env bash
# Runs the table of repairs against real servers. Needs root, Java 25 and Maven, which downloads Kafka and
# RocketMQ (138 MB). Takes about ten minutes. Arguments are passed to "go test".
set -euo pipefail
cd "$(dirname "$0")/.."
classpath=$(mktemp)
trap 'rm -f "$classpath"' EXIT
for server in kafka rocketmq; do
	mvn -q -B -f "hooks/bridge/$server/testdata/pom.xml" dependency:build-classpath -Dmdep.outputFile="$classpath" >/dev/null
	export "LINNET_TEST_${server^^}_CLASSPATH=$(cat "$classpath")"
done
# The servers mostly wait, so they need no optimized code and no busy waiting.
export JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 ERL_FLAGS='+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none'
run() { ${GO:-go} test -tags acceptance -count 1 -run '^TestRepairs' -parallel 16 -timeout 30m -v "$@"; }
status=0
run "$@" ./hooks/bridge/broker ./hooks/bridge/kafka ./hooks/bridge/rabbitmq ./hooks/bridge/sql ./hooks/bridge/webhook || status=1
run -exec 'unshare --net --mount' "$@" ./hooks/bridge/rocketmq || status=1
exit $status
