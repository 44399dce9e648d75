# Development targets; the default is "test". GOTESTFLAGS is passed to "go test":
# make test GOTESTFLAGS=-v, or make bench GOTESTFLAGS="-benchtime 100ms -count 5".

GO       ?= go
PAHOPORT ?= 1883
KILLS    ?= 200
SEED     ?=
RELEASED ?= d4ce673b
PARTS    ?= all

.DEFAULT_GOAL := test

.PHONY: test test-all test-audit check lint lint-go lint-dashboard vulnerabilities fuzz cover crash upgrade restart failover regression acceptance paho paho-cluster sparkplug conformance config-docs site cross tidy generated deb dist pictures bench clean

# test/suite/parts.go lists the parts. With RESULTS=directory, they store the result of each test there.
SUITE = $(GO) run ./test/suite $(if $(RESULTS),-results "$(RESULTS)")

test: ## the short tests, which need only Go
	@$(SUITE) short -- $(GOTESTFLAGS)

test-all: ## install what is missing, then run all tests in full; or some parts: make test-all PARTS="core stored"
	@scripts/install-test-needs.sh
	@$(SUITE) $(PARTS) -- $(GOTESTFLAGS)

test-audit: ## fail if a test ran in neither of the above: make test test-all test-audit RESULTS=bin/results
	@$(SUITE) -audit

check: ## everything a change must pass
	$(MAKE) tidy generated lint cross test test-all

lint: lint-go lint-dashboard ## both of the following

lint-go: bin/golangci-lint ## run the linters of .golangci.yml
	bin/golangci-lint run ./...

lint-dashboard: ## type-check the dashboard against the OpenAPI document
	GO=$(GO) scripts/check-dashboard.sh

vulnerabilities: ## report known vulnerabilities in the code that Linnet calls; needs access to vuln.go.dev
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

fuzz: ## run every fuzzer for 60 s
	scripts/fuzz.sh 60s

cover: ## coverage of the core
	$(GO) test -coverpkg=./packets/...,./topics/...,./mqtt/... -coverprofile=coverage.txt $(GOTESTFLAGS) ./packets/... ./topics/... ./mqtt/...
	$(GO) tool cover -func=coverage.txt | tail -1

crash: ## kill the broker 200 times and check that nothing is lost: make crash KILLS=1000 SEED=7 CRASHFLAGS=...
	$(GO) build -o bin/linnet ./cmd/linnet
	$(GO) run ./test/crash/cmd -program bin/linnet -kills $(KILLS) $(if $(SEED),-seed $(SEED)) $(CRASHFLAGS)

upgrade: ## replace the broker while 10,000 clients are connected: make upgrade UPGRADEFLAGS=-broken
	$(GO) build -o bin/linnet ./cmd/linnet
	$(GO) run ./test/crash/upgrade $(UPGRADEFLAGS)

restart: ## measure the start time with 1,000,000 retained messages and 100,000 sessions
	LINNET_LONG=1 $(GO) test -count 1 -run 'TestRestart$$' -v ./test/crash

failover: ## measure the outage after a cluster leader is killed, with a small and a large store
	LINNET_LONG=1 $(GO) test -count 1 -run 'TestFailover$$' -v ./test/crash

regression: ## compare the instructions per message and connection with the last release, or with RELEASED=commit; needs valgrind
	rm -rf bin/regression
	mkdir -p bin/regression/source
	git archive $(RELEASED) | tar -x -C bin/regression/source
	CGO_ENABLED=0 $(GO) build -C bin/regression/source -trimpath -buildvcs=false -o ../released ./cmd/linnet
	rm -rf bin/regression/source
	CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=false -o bin/regression/current ./cmd/linnet
	$(GO) run ./bench/regression bin/regression/released bin/regression/current

acceptance: ## long runs, real servers and every installation method; or some parts: make acceptance PARTS="soak kafka"
	@GO=$(GO) PAHO="$(PAHO)" scripts/acceptance.sh $(PARTS) -- $(GOTESTFLAGS)

paho: ## run the Eclipse Paho interoperability suite: make paho DIR=checkout
	scripts/paho.sh "$(DIR)" $(PAHOPORT)

paho-cluster: ## run it against a cluster, through an edge node: make paho-cluster DIR=checkout
	$(GO) build -o bin/linnet ./cmd/linnet
	AWAIT_ACKS=1 BROKER='scripts/paho-cluster.sh {PORT} {WORK}/data' scripts/paho.sh "$(DIR)" $(PAHOPORT)

sparkplug: ## run the tester of the Eclipse Sparkplug TCK: make sparkplug DIR=checkout
	GO=$(GO) scripts/sparkplug.sh "$(DIR)"

conformance: ## write bin/conformance.md from the tags in the tests
	mkdir -p bin
	$(GO) run ./test/conformance/gen > bin/conformance.md

config-docs: ## write the generated parts of docs/ about the configuration and the commands
	$(GO) run ./cmd/linnet/internal/config/gen
	$(GO) run ./cmd/linnet/internal/command/commanddocs

site: ## write the manual as a web site to bin/site, for any web server
	rm -rf bin/site
	$(GO) run ./dashboard/internal/manual/gen bin/site

cross: ## type-check for every supported platform
	$(GO) run ./test/typecheck linux/amd64 linux/arm64 linux/arm linux/386 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

tidy: ## fail if a go.mod file is not tidy
	$(GO) mod tidy -diff
	$(GO) mod tidy -C test/interop/clients -diff
	$(GO) mod tidy -C dashboard/browser -diff
	$(GO) mod tidy -C examples -diff
	$(GO) mod tidy -C deploy/test -diff
	$(GO) mod tidy -C tools/dist -diff

generated: config-docs ## fail if a generated file is out of date
	git diff --exit-code -- docs/reference/commands.md docs/reference/configuration-reference.md docs/linnet.schema.json cmd/linnet/internal/config/testdata/default.yaml
	$(GO) test -vet=off -run TestPropertiesTable ./cmd/linnet/internal/config

deb: ## build the Debian package
	scripts/deb.sh

dist: ## build all files of a release in bin/dist, from the last commit
	scripts/dist.sh

pictures: ## take the screenshots for docs/guides/dashboard.md
	$(GO) test -C dashboard/browser -mod=mod -count 1 -run 'TestPictures|TestUsersRules' . -pictures $(CURDIR)/docs/dashboard

bench: ## run the benchmarks of the core
	$(GO) test -run '^$$' -bench . -benchmem $(GOTESTFLAGS) ./packets/... ./topics/... ./mqtt/...

clean: ## remove what make built
	rm -rf bin coverage.txt

# Tools are in a separate module, so that users of the library do not
# download them.
bin/golangci-lint: tools/go.mod tools/go.sum
	$(GO) build -C tools -o ../bin/golangci-lint github.com/golangci/golangci-lint/v2/cmd/golangci-lint
	@touch $@
