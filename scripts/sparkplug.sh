#!/usr/bin/env bash
# Runs the Eclipse Sparkplug TCK's test for a "compliant" server against Linnet:
#   scripts/sparkplug.sh DIR
# DIR is a checkout of eclipse-sparkplug/sparkplug. It needs Java 25, and Maven for the dependencies.
# The TCK's test for an "aware" server only runs inside HiveMQ; hooks/sparkplug tests those statements.
set -euo pipefail
sources=$(cd "${1:?usage: sparkplug.sh DIR}/tck/src/main/java" && pwd)
cd "$(dirname "$0")/.."

work=$(mktemp -d)
pid=
cleanup() {
	[ -z "$pid" ] || { kill "$pid" && wait "$pid"; } || true
	rm -rf "$work"
}
trap cleanup EXIT

ours=test/interop/testdata/sparkplug
mvn -q -B -f $ours/pom.xml dependency:build-classpath -Dmdep.outputFile="$work/classpath" >/dev/null
javac -nowarn -d "$work" -cp "$(cat "$work/classpath")" -sourcepath "$sources" $ours/Compliant.java

if [ -z "${LINNET:-}" ]; then ${GO:-go} build -o bin/linnet ./cmd/linnet; fi
LINNET_SPARKPLUG=true ${LINNET:-bin/linnet} serve --host 127.0.0.1 -p 0 --wsport off --admin off --data "$work/data" 2>"$work/log" &
pid=$!
for _ in $(seq 300); do
	port=$(sed -n 's|.*"msg":"ready".*"mqtt://127.0.0.1:\([0-9]*\)".*|\1|p' "$work/log")
	[ -z "$port" ] || break
	sleep 0.1
done
if [ -z "$port" ]; then
	echo "sparkplug: the broker did not start:" >&2
	tail -20 "$work/log" >&2
	exit 1
fi
java -cp "$work:$(cat "$work/classpath")" Compliant "$port"
