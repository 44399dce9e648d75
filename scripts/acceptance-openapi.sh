#!/usr/bin/env bash
# Generates clients of the management API for Python and TypeScript with OpenAPI Generator, which
# Maven downloads (30 MB), installs them as users do, and runs rest/testdata/clients against a
# broker. It needs Java, Maven, Python with venv, and npm, and takes a minute or two.
# LINNET_TEST_PROGRAM names a linnet that is built already.
set -euo pipefail
cd "$(dirname "$0")/.."
generator=7.14.0
work=$(mktemp -d)
broker=
trap '[ -z "$broker" ] || { kill "$broker"; wait "$broker"; }; rm -rf "$work"' EXIT
linnet=${LINNET_TEST_PROGRAM:-$work/linnet}
[ -x "$linnet" ] || ${GO:-go} build -o "$linnet" ./cmd/linnet
cp rest/testdata/clients/* "$work"
cd "$work"

echo first password >password
"$linnet" passwd add users ann --password-file password
"$linnet" -c linnet.yaml 2>log &
broker=$!
for _ in $(seq 300); do
	grep -q '"msg":"ready"' log && break
	sleep 0.1
done
LINNET_API=$(cat linnet-data/admin-url)
LINNET_KEY=$("$linnet" keys create generated --scope admin)
export LINNET_API LINNET_KEY
"$linnet" listeners add secure protocol=tls address=127.0.0.1:0 >/dev/null # creates the CA that the clients request
curl -fsS --compressed -H "Authorization: Bearer $LINNET_KEY" -o openapi.json "$LINNET_API/api/v1/openapi.json"

mvn -q -B dependency:copy -Dartifact=org.openapitools:openapi-generator-cli:$generator -DoutputDirectory=. >/dev/null
generate() { java -jar openapi-generator-cli-$generator.jar generate -i openapi.json "$@" >generator.log 2>&1 || { cat generator.log; exit 1; }; }

generate -g python -o python --package-name linnet_api
python3 -m venv venv
venv/bin/pip install -q ./python
venv/bin/python use.py

generate -g typescript-fetch -o typescript -p npmName=linnet-api
(cd typescript && npm install --no-audit --no-fund --loglevel error) # which compiles it
typescript/node_modules/.bin/tsc --strict --target es2020 --module commonjs use.ts
node use.js
