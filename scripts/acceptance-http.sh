#!/usr/bin/env bash
# Tests the HTTP bridges of docs/reference/bridge-targets.md with Debian's InfluxDB (5 MB) and with Elasticsearch, which
# Maven downloads (99 MB). Neither is installed. It needs Java 25, Maven and unzip. Further arguments
# are passed to "go test".
set -euo pipefail
cd "$(dirname "$0")/.."
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
chmod 755 "$dir"
(
	cd "$dir"
	apt-get -qq download influxdb
	dpkg -x influxdb_*.deb .
	mvn -q -B dependency:copy -Dartifact=org.elasticsearch.distribution.integ-test-zip:elasticsearch:9.2.0:zip -DoutputDirectory=. >/dev/null
)
ES_JAVA_HOME=$(dirname "$(dirname "$(readlink -f "$(command -v java)")")")
export ES_JAVA_HOME LINNET_TEST_INFLUXD=$dir/usr/bin/influxd LINNET_TEST_ELASTICSEARCH_ZIP=$dir/elasticsearch-9.2.0.zip
${GO:-go} test -tags acceptance -count 1 -run 'TestRealInfluxDB|TestRealElasticsearch' -v "$@" ./cmd/linnet/internal/integration/bridges
