#!/usr/bin/env bash
# Tests QUIC, CoAP and Sparkplug with third-party clients from PyPI. Needs Python 3.15 with venv.
# Takes about a minute.
set -euo pipefail
cd "$(dirname "$0")/.."
venv=$(mktemp -d)
trap 'rm -rf "$venv"' EXIT
python3 -m venv "$venv"
"$venv/bin/pip" install -q aioquic==1.9.3 aiocoap==0.4.17 pysparkplug==0.6.1
${GO:-go} build -o bin/linnet ./cmd/linnet
"$venv/bin/python" -B test/interop/testdata/doors.py bin/linnet
