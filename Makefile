# The targets a developer needs; "make" runs the tests.
# GOTESTFLAGS is added to "go test": make test GOTESTFLAGS=-v, or
# make bench GOTESTFLAGS="-benchtime 100ms -count 5".

GO       ?= go
PAHOPORT ?= 1883
KILLS    ?= 200
SEED     ?=
# Only the race detector needs C. What its tests build is built like all else.
CGO      := $(shell $(GO) env CGO_ENABLED)

.DEFAULT_GOAL := test

.PHONY: test test-raced test-programs test-browser test-stored test-unraced test-examples test-clients test-deploy check lint fuzz cover crash upgrade restart failover acceptance paho paho-members sparkplug conformance config-docs site cross tidy generated deb dist pictures bench clean

test: ## install what the tests need, then run them all
	scripts/install-test-needs.sh
	CGO_ENABLED=0 $(GO) build -buildvcs=false -o bin/test/linnet ./cmd/linnet # for all tests that start it, as test/program does
	@$(MAKE) --no-print-directory -j 2 -k test-raced test-programs test-browser test-stored test-unraced test-examples test-clients test-deploy

# With the race detector all that runs within the tests' own processes. "go test" need not
# look for what "make lint" finds, hence -vet=off.
test-raced:
	CGO_ENABLED=1 $(GO) test -race -vet=off -exec 'env CGO_ENABLED=$(CGO)' -shuffle=on -timeout 20m $(GOTESTFLAGS) $$($(GO) list ./... | grep -v /test/) ./test/interop

# What starts programs, linnet above all. One of them is built with the race detector.
test-programs:
	$(GO) test -vet=off -p 1 -shuffle=on -timeout 20m $(GOTESTFLAGS) $$($(GO) list ./test/... | grep -v /interop)

# Tests that the race detector would spoil: it empties pools at random, and takes ten times as
# long for a million of anything.
UNRACED := $(shell git grep -l '^//go:build !race' -- '*_test.go')
test-unraced:
	$(GO) test -vet=off -run "^($$(grep -hoE '^func Test\w+' $(UNRACED) | cut -c6- | paste -sd'|'))$$" $(GOTESTFLAGS) $(addprefix ./,$(sort $(dir $(UNRACED))))

# Again, with a store behind every server.
test-stored:
	LINNET_TEST_STORE=1 $(GO) test -vet=off -shuffle=on $(GOTESTFLAGS) ./mqtt

# Modules of their own. -mod=mod has their go.mod follow ours; "make tidy" finds what was not
# committed. Some client libraries race with themselves.
test-clients:
	$(GO) test -C test/interop/clients -mod=mod $(GOTESTFLAGS) ./...
test-browser:
	$(GO) test -C dashboard/browser -mod=mod $(GOTESTFLAGS) ./...
test-examples:
	$(GO) test -C examples -mod=mod $(GOTESTFLAGS) ./...
test-deploy:
	$(GO) test -C deploy/test $(GOTESTFLAGS) ./...
	$(GO) test -C tools/dist -vet=off $(GOTESTFLAGS) ./...

check: ## what a change must pass before it is sent, under 10 minutes
	$(MAKE) tidy lint generated cross test
	scripts/fuzz.sh 2s

lint: bin/golangci-lint ## run the linters of .golangci.yml, and the type checker on the dashboard
	bin/golangci-lint run ./...
	scripts/install-test-needs.sh npm
	dashboard/npmtest/node_modules/.bin/tsc -p dashboard/npmtest

fuzz: ## run every fuzzer for 60 s
	scripts/fuzz.sh 60s

cover: ## coverage of the core
	$(GO) test -coverpkg=./packets/...,./topics/...,./mqtt/... -coverprofile=coverage.txt $(GOTESTFLAGS) ./packets/... ./topics/... ./mqtt/...
	$(GO) tool cover -func=coverage.txt | tail -1

crash: ## kill the broker 200 times and look for what was lost: make crash KILLS=1000 SEED=7 CRASHFLAGS=...
	$(GO) build -o bin/linnet ./cmd/linnet
	$(GO) run ./test/crash/cmd -program bin/linnet -kills $(KILLS) $(if $(SEED),-seed $(SEED)) $(CRASHFLAGS)

upgrade: ## replace the broker while 10,000 clients are connected: make upgrade UPGRADEFLAGS=-broken
	$(GO) build -o bin/linnet ./cmd/linnet
	$(GO) run ./test/crash/upgrade $(UPGRADEFLAGS)

restart: ## how long a start takes with 1,000,000 retained messages and 100,000 sessions
	LINNET_LONG=1 $(GO) test -count 1 -run TestRestart -v ./test/crash

failover: ## how long clients wait when the leader of a cluster is killed, with little and with as much as that
	LINNET_LONG=1 $(GO) test -count 1 -run TestFailover -v ./test/crash

acceptance: ## bridge to Mosquitto and to Apache's own Kafka and RocketMQ, which Maven downloads, and kill them under load, alone and with the broker; install Linnet in each way
	LINNET_LONG=1 $(GO) test -count 1 -v $(GOTESTFLAGS) ./test/crash/refusing
	LINNET_LONG=1 $(GO) test -count 1 -run 'AcrossMembers|HistoriesOfMembers|FiltersOfAnotherMember' -v $(GOTESTFLAGS) ./mqtt
	LINNET_LONG=1 $(GO) test -count 1 -timeout 40m -run 'TestMembers|TestRollingRestart' -v $(GOTESTFLAGS) ./test/crash
	LINNET_LONG=1 $(GO) test -count 1 -run 'TestFailoverWithHistory|TestFormatRises' -v $(GOTESTFLAGS) ./test/crash ./test/released
	LINNET_LONG=1 $(GO) test -count 1 -run TestRefusedOverKills -v $(GOTESTFLAGS) ./hooks/bridge/rabbitmq
	GO=$(GO) scripts/acceptance-openapi.sh
	$(GO) test -C dashboard/browser -mod=mod -tags acceptance -count 1 -timeout 40m -run 'TestCrowd|TestSlowLine' -v $(GOTESTFLAGS) .
	GO=$(GO) scripts/acceptance-kafka.sh $(GOTESTFLAGS)
	GO=$(GO) scripts/acceptance-rocketmq.sh $(GOTESTFLAGS)
	GO=$(GO) scripts/acceptance-http.sh $(GOTESTFLAGS)
	GO=$(GO) scripts/acceptance-doors.sh
	$(if $(PAHO),$(MAKE) paho-members DIR="$(PAHO)",@echo "acceptance: Paho's suite is LEFT OUT: set PAHO to a checkout of paho.mqtt.testing" >&2)
	scripts/acceptance-install.sh $(GOTESTFLAGS)

paho: ## run the Eclipse Paho interoperability suite: make paho DIR=checkout
	scripts/paho.sh "$(DIR)" $(PAHOPORT)

paho-members: ## run it against three members behind HAProxy: make paho-members DIR=checkout
	$(GO) build -o bin/linnet ./cmd/linnet
	AWAIT_ACKS=1 BROKER='scripts/paho-members.sh {PORT} {WORK}/data' scripts/paho.sh "$(DIR)" $(PAHOPORT)

sparkplug: ## run the tester of the Eclipse Sparkplug TCK: make sparkplug DIR=checkout
	GO=$(GO) scripts/sparkplug.sh "$(DIR)"

conformance: ## write docs/dev/conformance.md from the tags in the tests
	$(GO) run ./test/conformance/gen

config-docs: ## write the generated parts of docs/ about the configuration
	$(GO) run ./cmd/linnet/internal/config/gen

site: ## write the manual as a web site to bin/site, for any web server
	rm -rf bin/site
	$(GO) run ./internal/manual/gen bin/site

cross: ## check the types for every system we promise
	$(GO) run ./test/typecheck linux/amd64 linux/arm64 linux/arm linux/386 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

tidy: ## fail if go.mod lists too much or too little
	$(GO) mod tidy -diff
	$(GO) mod tidy -C test/interop/clients -diff
	$(GO) mod tidy -C dashboard/browser -diff
	$(GO) mod tidy -C examples -diff
	$(GO) mod tidy -C deploy/test -diff
	$(GO) mod tidy -C tools/dist -diff

generated: conformance config-docs ## fail if a generated file is not committed as generated
	git diff --exit-code -- docs/dev/conformance.md docs/configuration-reference.md docs/linnet.schema.json cmd/linnet/internal/config/testdata/default.yaml

deb: ## build the Debian package
	scripts/deb.sh

dist: ## build all files of a release in bin/dist, from the last commit
	scripts/dist.sh

pictures: ## make the pictures of docs/dashboard.md
	$(GO) test -C dashboard/browser -mod=mod -count 1 -run TestPictures . -pictures $(CURDIR)/docs/dashboard

bench: ## run the benchmarks of the core
	$(GO) test -run '^$$' -bench . -benchmem $(GOTESTFLAGS) ./packets/... ./topics/... ./mqtt/...

clean: ## remove what make built
	rm -rf bin coverage.txt

# Tools have a module of their own, so that users of the library do not
# download them.
bin/golangci-lint: tools/go.mod tools/go.sum
	$(GO) build -C tools -o ../bin/golangci-lint github.com/golangci/golangci-lint/v2/cmd/golangci-lint
	@touch $@
