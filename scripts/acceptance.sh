#!/usr/bin/env bash
# Runs the parts of "make acceptance": acceptance.sh all|list|status|PART... [-- flags of go test]
# It skips the parts that have passed on the same source, continues after a failed one, and ends with a table of all parts.
#   AGAIN=1      also runs the parts that have passed
#   SHORTENED=1  runs a tenth of each random search, from a new seed or from SEED
#   SMALL=1      runs the tests at their smallest size, as a check before finishing a change
set -uo pipefail
cd "$(dirname "$0")/.." || exit
export GO=${GO:-go}
# Like a release: with cgo, the store has another allocator and compressor. A small run reuses what is compiled.
[ "${SMALL:-}" = 1 ] || export CGO_ENABLED=0
. scripts/acceptance-results.sh

# The searches come first, because a fix for what they find outdates all earlier results.
all=(histories seeds tenants configuration crash cluster users upgrade matrix bridges sites liveness regression soak fuzz rabbitmq repairs
	dashboard openapi keycloak samba kafka rocketmq http doors paho smallbox vm apps wine helm install)
searches='histories seeds tenants configuration crash cluster users fuzz'
fuzz_time=60s
core=(./mqtt ./mqtt/tests/...) # the tests of package mqtt

# long runs the long versions of the tests that match a pattern.
long() { LINNET_LONG=$((1 - ${SMALL:-0})) "$GO" test -count 1 -timeout 90m -v -run "$@" "${flags[@]}"; }

# tests_in prints a pattern for the tests in the files that its input lists.
tests_in() { echo "^($(xargs sed -nE 's/^func (Test[[:alnum:]_]+).*/\1/p' | paste -sd '|'))\$"; }

# sized_tests prints a pattern for the tests in those files of some directories that use need.Size or need.Seeds.
sized_tests() { git grep -lE 'need\.(Size|Seeds)' -- "$@" | tests_in; }

# files_of prints the files that have the line "//acceptance:part PART", among those that a pattern matches.
files_of() { git grep --untracked -lE "^//acceptance:part $1\$" -- ":(glob)$2"; }

with_own_store='OrderHistories|BatchedHistories|HistoriesWithBatching' # LINNET_TEST_STORE does not affect them
histories="DeliveriesAreConserved|NothingIsLeftInTheStore|$with_own_store|GroupHistories|HistoriesOf.*Group|BridgeHistories|KeptConnectionHistories|LimitsExtend|StoppedSubscriberHistories|TestCommandHistories"
configuration='CheckAndStartAgree|TestConfigurationModel|TestRules(In|On|With)'

# run runs a part's own script. Without one, it runs the tests that CI leaves to the part, and then those that it enlarges.
run() {
	local status=0 dir script=scripts/acceptance-$1.sh
	if is_in "$1" 'openapi doors'; then
		"$script"
	elif [ -e "$script" ]; then
		"$script" "${flags[@]}"
	else
		for dir in $(files_of "$1" '**/*_test.go' | sed 's|/[^/]*$||' | sort -u); do
			long "$(files_of "$1" "$dir/*_test.go" | tests_in)" -tags acceptance "./$dir" || status=1
		done
		run_untagged "$1" && return $status
	fi
}

run_untagged() {
	case $1 in
	regression) make regression ;;
	fuzz) nice -n 19 scripts/fuzz.sh "$fuzz_time" ;;
	histories) long "$histories" "${core[@]}" ./hooks/bridge/broker ./internal/edge ;;
	seeds)
		local status=0 packages
		LINNET_TEST_STORE=1 long "$(sized_tests mqtt)" -skip "$with_own_store" "${core[@]}" || status=1
		mapfile -t packages < <(git grep -lE 'need\.(Size|Seeds)' -- topics hooks cmd rest internal mqtt/internal | sed 's|^|./|; s|/[^/]*$||' | sort -u)
		long "$(sized_tests "${packages[@]}")" -skip "$histories|$configuration|SeeTheirOwn|OfLostReplies" "${packages[@]}" || status=1
		long . ./hooks/storage/... && return $status
		;;
	tenants) long SeeTheirOwn "${core[@]}" ./cmd/linnet/internal/serve ;;
	crash) long '^Test(CutConnections|DamagedFiles)$' ./test/crash ;;
	matrix) long . ./test/matrix -edge ;;
	cluster) long TestFailoverWithHistory ./test/crash &&
		long TestHistoriesOfLostReplies ./cmd/linnet/internal/replication/cluster ;;
	configuration) long "$configuration" ./cmd/linnet/internal/{serve,config,base/revisions,replication/replica} ./test/crash ;;
	upgrade) long 'TestUpgrade|TestMemberQueueOnEveryRoute|TestInstallations' ./test/crash ./test/released/... ;;
	paho) make paho-cluster DIR="${PAHO:?must be a checkout of paho.mqtt.testing}" ;;
	esac
}

# custom_options prints the flags and variables that may narrow a part, or make it test something other than the source.
custom_options() {
	local name options=()
	[ "${flags[*]}" = -v ] || options=("${flags[@]}")
	[ "${SMALL:-}" != 1 ] || options+=(SMALL=1)
	for name in NEW OLD CHART PLATFORMS RELEASED LINNET_TEST_{PROGRAM,PROGRAMS,FAULTS,SEED}; do
		[ -z "${!name:-}" ] || options+=("$name=${!name}")
	done
	if [[ ${GOFLAGS:-} =~ -(test\.)?(short|run|skip|list) ]]; then options+=("GOFLAGS=$GOFLAGS"); fi
	printf %s "${options[*]}"
}

# run_and_record runs a part unless it has passed.
run_and_record() (
	part=$1 source=$(source_of "$1") commit=$(current_commit) start=$SECONDS
	options=$(custom_options) extent=full detail=''
	if [ -n "$seed" ] && is_in "$part" "$searches"; then
		extent=shortened detail="SEED=$seed " fuzz_time=6s
		export LINNET_TEST_SEED=$seed LINNET_TEST_FAULTS=${LINNET_TEST_FAULTS:-50}
	fi
	[ -z "$options" ] || extent=custom detail+=$options
	if [ "${AGAIN:-}" != 1 ] && [[ -z ${SEED:-} || $extent = full ]] && has_passed "$part" "$extent" "$source"; then
		echo "=== $part has already passed on this source; AGAIN=1 repeats it"
		return
	fi
	if is_in "$part" "$building_the_commit" && [[ $commit = *+edits && $extent != custom ]]; then
		echo "=== $part tests the last commit: commit your changes first" >&2
		return 1
	fi
	printf '\n=== %s (%s) %s\n' "$part" "$extent" "$detail"
	record "$part" unfinished "$extent" "$source" "$commit" - "$detail"
	trap 'exit 130' INT
	result=passed
	(trap 'exit 130' INT; run "$part") || result=FAILED
	if [ "$result" = passed ] && [ "$(source_of "$part")" != "$source" ]; then
		result=invalid detail='the source changed during the run'
	fi
	record "$part" "$result" "$extent" "$source" "$commit" $((SECONDS - start)) "$detail"
	[ "$result" = passed ] || return 1
	if [ "$extent" != custom ] && [ -n "$(open_failure "$part" "$source")" ]; then
		echo "=== $part has failed on this source with other seeds: repeat the run that the table shows" >&2
		return 1
	fi
)

# soak_and_fuzz gives the fuzzers the CPU time that the soak leaves. Unlike a background job, a pipeline ends on Ctrl-C.
soak_and_fuzz() { { run_and_record fuzz >&3 | run_and_record soak; } 3>&1; }

usage() {
	echo "specify all, status, or some of these parts: ${all[*]}"
	exit "$1"
}

git rev-parse HEAD >/dev/null || { echo "$0 needs a Git clone, to identify the source and to build earlier releases" >&2; exit 2; }
parts=()
for name; do
	shift
	case $name in
	--) break ;;
	all) parts+=("${all[@]}") ;;
	list) usage 0 ;;
	status) print_results "${all[@]}"; exit ;;
	*) if is_in "$name" "${all[*]}"; then parts+=("$name"); else usage 2 >&2; fi ;;
	esac
done
flags=("$@")
[ ${#parts[@]} -gt 0 ] || usage 2 >&2

for name in AGAIN SHORTENED SMALL; do
	[[ ${!name:-} =~ ^[01]?$ ]] || { echo "$name must be 0 or 1" >&2; exit 2; }
done
seed=${SEED:-}
if [ "${SHORTENED:-}" = 1 ]; then
	seed=${seed:-$((100000 + RANDOM * 32768 + RANDOM))} # beyond the seeds of a full run
elif [ -n "$seed" ]; then
	echo 'SEED needs SHORTENED=1, because a full run starts at 0' >&2
	exit 2
fi

trap 'print_results "${all[@]}"; exit 130' INT
status=0
for part in "${parts[@]}"; do
	if [ "$part" = soak ] && is_in fuzz "${parts[*]}"; then
		soak_and_fuzz || status=1
	elif [ "$part" != fuzz ] || ! is_in soak "${parts[*]}"; then
		run_and_record "$part" || status=1
	fi
done
print_results "${all[@]}"
exit $status
