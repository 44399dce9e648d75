#!/usr/bin/env bash
# Runs the parts of "make acceptance": acceptance.sh all|list|PART... [-- flags of go test]
# It continues after a failed part, and ends with the result and the duration of each.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
export GO=${GO:-go}

all=(regression fuzz histories seeds tenants matrix members cluster configuration users upgrade soak bridges rabbitmq
	dashboard openapi keycloak samba kafka rocketmq http doors paho vm apps wine helm install)

# long runs the long versions of the tests that match a pattern.
long() { LINNET_LONG=1 "$GO" test -count 1 -timeout 90m -v -run "$@" "${flags[@]}"; }

# sized_tests prints a pattern for the tests in those files of some directories that use need.Size.
sized_tests() {
	echo "^($(git grep -l 'need\.Size' -- "$@" | xargs sed -nE 's/^func (Test[[:alnum:]_]+).*/\1/p' | paste -sd '|'))\$"
}

with_own_store='BatchedHistories|HistoriesWithBatching' # LINNET_TEST_STORE does not affect them
histories="AcrossMembers|HistoriesOfMembers|FiltersOfAnotherMember|DeliveriesAreConserved|NothingIsLeftInTheStore|$with_own_store|GroupHistories|HistoriesOf.*Group|BridgeHistories|KeptConnectionHistories|LimitsExtend"
configuration='CheckAndStartAgree|TestConfigurationModel|TestRules(In|On|With)'

run() {
	case $1 in
	regression | fuzz) make "$1" ;;
	histories) long "$histories" ./mqtt ./hooks/bridge/broker ./internal/edge ;;
	seeds)
		local status=0 packages
		LINNET_TEST_STORE=1 long "$(sized_tests mqtt)" -skip "$with_own_store" ./mqtt || status=1
		mapfile -t packages < <(git grep -l 'need\.Size' -- topics hooks cmd rest internal | sed 's|^|./|; s|/[^/]*$||' | sort -u)
		long "$(sized_tests "${packages[@]}")" -skip "$histories|$configuration" "${packages[@]}" || status=1
		long . ./hooks/storage/... || status=1
		long '^Test(CutConnections|Kill|PowerCut|DamagedFiles)$' ./test/crash && return $status
		;;
	tenants) long SeeTheirOwn ./mqtt ./cmd/linnet/internal/serve ;;
	matrix) long . ./test/matrix -edge ;;
	members) long 'TestMembers|TestRollingRestart' ./test/crash ;;
	cluster) long 'TestCluster|TestRestartsAreInvisible|TestFailoverWithHistory|TestBatching|TestConsumerGroup' ./test/crash &&
		long TestMemoryOfAnIdleKept -tags acceptance ./internal/edge ;;
	configuration) long "$configuration" ./cmd/linnet/internal/{serve,config,base/revisions,replication/replica} ./test/crash ;;
	users) long TestUserDatabase ./test/crash ./test/released ;;
	upgrade) long 'TestUpgrade|TestFormatRises|TestInstallations' ./test/crash ./test/released/... ;;
	soak) long TestSoak -tags acceptance ./test/crash ;;
	bridges) long . ./test/crash/refusing ;;
	rabbitmq) long TestRefusedOverKills ./hooks/bridge/rabbitmq ;;
	dashboard) "$GO" test -C dashboard/browser -mod=mod -tags acceptance -count 1 -timeout 40m -run 'TestCrowd|TestSlowLine' -v "${flags[@]}" . ;;
	samba) scripts/install-test-needs.sh samba && long TestSamba -tags acceptance -exec 'unshare --net' ./cmd/linnet/internal/identity/ldapauth ;;
	paho) make paho-members DIR="${PAHO:?must be a checkout of paho.mqtt.testing}" ;;
	openapi | doors) "scripts/acceptance-$1.sh" ;;
	*) "scripts/acceptance-$1.sh" "${flags[@]}" ;;
	esac
}

usage() {
	echo "specify all, or some of these parts: ${all[*]}"
	exit "$1"
}

parts=()
for name; do
	shift
	case $name in
	--) break ;;
	all) parts+=("${all[@]}") ;;
	list) usage 0 ;;
	*) if [[ " ${all[*]} " == *" $name "* ]]; then parts+=("$name"); else usage 2 >&2; fi ;;
	esac
done
flags=("$@")
[ ${#parts[@]} -gt 0 ] || usage 2 >&2

trap 'exit 130' INT
summary='' status=0
for part in "${parts[@]}"; do
	printf '\n=== %s\n' "$part"
	start=$SECONDS result=ok
	(run "$part") || result=FAILED status=1
	summary+="$part: $result after $((SECONDS - start)) s"$'\n'
done
printf '\n%s' "$summary"
exit $status
