#!/usr/bin/env bash
# Runs every fuzzer of the module, each for the time given: fuzz.sh 5s
set -euo pipefail
cd "$(dirname "$0")/.."
time=${1:?usage: fuzz.sh duration}

dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cache=$(go env GOCACHE)/fuzz/linnet

# fuzz runs one fuzzer in its package's directory, where failing inputs are written. Go sometimes
# reports the end of the fuzzing time as a failure, "context deadline exceeded", without a failing
# input. Such a run is repeated. A real finding names its input and always fails.
# Go minimizes every input that adds coverage, by default for up to 60 s, which can use up a whole run.
fuzz() {
	local func=$1 package=$2
	for _ in 1 2 3; do
		if (cd "$package" && "$dir/$(basename "$package").test" -test.run '^$' -test.fuzz "^$func\$" -test.fuzztime "$time" \
			-test.fuzzminimizetime 1s -test.fuzzcachedir "$cache/$package") >"$dir/log" 2>&1; then
			return 0
		fi
		if grep -q 'Failing input written' "$dir/log" || ! grep -q '^    context deadline exceeded' "$dir/log"; then
			break
		fi
		echo "    the time ran out in the middle; again"
	done
	grep -vE '^fuzz: elapsed' "$dir/log" || true
	return 1
}

fuzzers=$(git ls-files -co --exclude-standard '*_test.go' | grep -v '/testdata/' |
	xargs -r grep -HoE '^func Fuzz[A-Za-z0-9_]*\([a-z]+ \*testing\.F\)' | sed 's|^|./|; s|/[^/]*:func |:|; s/(.*//' | sort)

# Instrument only our packages and the YAML parser. "go test -fuzz" would instrument, and therefore
# recompile, every dependency.
flags=(-vet=off -gcflags=github.com/linnetmq/linnet/...=-d=libfuzzer -gcflags=go.yaml.in/yaml/v4=-d=libfuzzer)
mapfile -t packages < <(cut -d: -f1 <<<"$fuzzers" | uniq)
go test -c "${flags[@]}" -ldflags=-w -o "$dir/" "${packages[@]}"

while IFS=: read -r package func; do
	echo "--- $func in $package, $time"
	fuzz "$func" "$package" </dev/null
done <<<"$fuzzers"
echo "$(wc -l <<<"$fuzzers") fuzzers ran $time each"
