#!/usr/bin/env bash
# Runs the table of repairs against real servers. Needs root, Java 17 and Maven, which downloads Kafka and
# RocketMQ (138 MB). Takes about ten minutes. Arguments are passed to "go test".
set -euo pipefail
cd "$(dirname "$0")/.."
classpath=$(mktemp)
trap 'rm -f "$classpath"' EXIT
for server in kafka rocketmq; do
	mvn -q -B -f "hooks/bridge/$server/testdata/pom.xml" dependency:build-classpath -Dmdep.outputFile="$classpath" >/dev/null
	export "LINNET_TEST_${server^^}_CLASSPATH=$(cat "$classpath")"
done
export JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 # the servers mostly wait, so they need not be optimized
run() { ${GO:-go} test -tags acceptance -count 1 -run '^TestRepairs' -parallel 16 -timeout 30m -v "$@"; }
status=0
run "$@" ./hooks/bridge/{broker,kafka,rabbitmq,sql,webhook} || status=1
run -exec 'unshare --net --mount' "$@" ./hooks/bridge/rocketmq || status=1
exit $status
