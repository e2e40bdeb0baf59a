# Start with `make demo` to try the provider on simulated machines, and `make test` to run the tests. `make help` lists all targets.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

GO            ?= go
GEN            = $(GO) tool -modfile=hack/tools/controller-gen/go.mod controller-gen
PROMTOOL       = $(GO) tool -modfile=hack/tools/promtool/go.mod promtool
ACTIONLINT     = $(GO) tool -modfile=hack/tools/actionlint/go.mod actionlint
# These use the build configuration of make build, so that they share the build cache.
RUN            = CGO_ENABLED=0 $(GO) run -trimpath
LINT           = CGO_ENABLED=0 GOFLAGS="$$($(GO) env GOFLAGS) -trimpath" $(GO) tool -modfile=hack/tools/golangci-lint/go.mod golangci-lint
# Packages require a semantic version, so a build between releases gets a pre-release version.
VERSION       ?= $(shell git describe --tags --match 'v*' --dirty 2>/dev/null || echo v0.1.0-0.g$$(git rev-parse --short HEAD 2>/dev/null || echo 0))
# The registry and organization of the packages and their dependencies. The default is a placeholder.
REGISTRY      ?= registry.example.org/ichor
XPKG           = $(RUN) ./cmd/xpkg --registry '$(REGISTRY)' --tag '$(VERSION)'
RELEASE_DIR   ?= dist
# The architectures of the cluster that make deploy installs in.
ARCH          ?= $(shell $(GO) env GOARCH)
# The platforms of ichorctl. The packages are built for amd64 and for each architecture in this list.
PLATFORMS     ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64
# The krew manifest downloads the ichorctl archives from this URL.
DOWNLOAD_URL  ?= https://github.com/maesh/provider-ichor/releases/download/$(VERSION)
COSIGN        ?= cosign
LDFLAGS        = -s -w -X github.com/maesh/provider-ichor/internal/version.Version=$(VERSION) \
                 -X github.com/maesh/provider-ichor/internal/version.Registry=$(REGISTRY)
PREPARE        = $(RUN) ./internal/test/lab/tools/prepare
DEMO_COMMANDS  = lab provider talossim ichorctl
# Compiler flags for the commands of the short demo. By default, it shares its objects with make build and make test.
DEMO_GCFLAGS  ?=
# The short path is the default, unless FULL or DEMO_FLAGS selects the chapters.
DEMO_SHORT     = $(or $(SHORT),$(if $(FULL)$(filter --only% --short,$(DEMO_FLAGS)),,1))
# The paths that make generate and go mod tidy write. A new kind appears there as an untracked file, which git diff does not report.
GENERATED      = apis package $(patsubst %,docs/reference/%.md,api conditions ichorctl metrics provider-flags rules) examples/gitops go.mod go.sum
TEST_TIMEOUT  ?= 45m
TEST_PARALLEL ?= 2
BENCH_SIZES   ?= $(if $(SHORT),500,100$(comma)1000$(comma)5000)
comma         := ,
SEED          ?= 0
MINUTES       ?= 10
SLOW           = $(RUN) ./hack/slow $(if $(filter-out 0,$(FORCE)),-force) $(if $(SLOW_TIMEOUT),-timeout=$(SLOW_TIMEOUT))
export COSIGN

.PHONY: help
help: ## Show this help
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-15s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: demo
demo: ## Run the short demo on simulated machines; FULL=1 runs the long demo, KEEP=1 leaves the cluster running
	@$(MAKE) --no-print-directory $(if $(FULL),build,-j2 demo-tools demo-commands)
	@bin/lab demo $(if $(DEMO_SHORT),--short) $(if $(KEEP),--keep) $(DEMO_FLAGS)

# These two targets run in parallel, so that one compiles while the other downloads or links. The external programs take longer and
# are linked one at a time, so they have the higher priority.
.PHONY: demo-tools demo-commands
demo-tools:
	@$(PREPARE)

demo-commands:
	@echo "building the demo's commands into bin/"
	@CGO_ENABLED=0 GOGC=400 GOMEMLIMIT=2GiB nice $(GO) build -trimpath $(DEMO_GCFLAGS) -ldflags '$(LDFLAGS)' \
		-o bin/ $(addprefix ./cmd/,$(DEMO_COMMANDS))

.PHONY: slow
slow: tools ## Run slow checks and record the results: PART=faults runs one part, PART=kill or PART=all the outdated parts of a group
	@$(SLOW) $(PART)

.PHONY: slow-status
slow-status: ## List the slow checks, and whether their inputs changed since they last passed; STRICT=1 checks the release set instead
	@$(SLOW) -status $(if $(filter-out 0,$(STRICT)),-strict)

.PHONY: qualify
qualify: tools ## Run the parts of the release set that have not passed since the previous release (several hours); needs root
	@$(SLOW) -qualify

.PHONY: e2e
e2e: build tools ## Run the outdated slow checks on real Crossplane; FORCE=1 runs all of them, E2E_FLAGS=--part=short runs one lab
	@$(if $(E2E_FLAGS),bin/lab e2e $(E2E_FLAGS),$(SLOW) e2e)

.PHONY: e2e-talos
e2e-talos: build ## Run the outdated slow checks on real Talos in QEMU; needs root; SCENARIOS="a b" runs these scenarios
	@$(if $(SCENARIOS)$(E2E_TALOS_FLAGS),bin/lab e2e-talos $(addprefix --scenario=,$(SCENARIOS)) $(E2E_TALOS_FLAGS),$(SLOW) talos)

# Property tests are seeded. RAPID_SEED=0 selects a random seed.
export RAPID_SEED ?= 1
# Tests without the race detector use the build configuration of make build. The linter runs go vet.
TEST           = CGO_ENABLED=0 $(GO) test -trimpath -vet=off -timeout $(TEST_TIMEOUT) $(TEST_FLAGS)
TEST_RACE      = $(GO) test -race -trimpath -vet=off -timeout $(TEST_TIMEOUT) $(TEST_FLAGS)
# Removes the files of tests that are interrupted or time out. The name is fixed for each checkout and target, because the test cache
# compares TMPDIR. mkdir fails if another user owns that name.
IN_TMPDIR      = tmp=$${TMPDIR:-/tmp}/ichor-$$(echo '$(CURDIR) $@' "$$(id -u)" | cksum | cut -d ' ' -f 1); \
                 rm -rf "$$tmp"; mkdir -m 700 "$$tmp"; trap 'rm -rf "$$tmp"' EXIT; export TMPDIR=$$tmp;
PACKAGES       = $(patsubst github.com/maesh/provider-ichor/%,./%,$(shell $(GO) list ./...))
# Selects the in-memory crash sweeps by test name.
SWEEPS         = Crash
SWEPT          = $(addprefix ./internal/controller/,talosmachine talosoperation taloscluster)
# Packages that make test-unit omits: the suites, and the tests of the lab, which take longer to link than to run. With -short, other
# packages skip their tests that need an external program.
NOT_UNIT       = ./internal/webhook $(addprefix ./internal/test/,advice model misuse faults gitops bench releases slow simulator% lab%)
# Packages that run with the race detector, the slowest first. The race parts of make slow run the slower concurrent packages.
CONCURRENT     = ./internal/test/faults ./internal/webhook ./internal/survey ./internal/controller ./internal/act ./internal/connect \
                 ./internal/disruption ./internal/snapshotstore ./internal/talos $(filter ./internal/kube/% %/watch,$(PACKAGES))
# Webhook tests that render many configurations, which takes several times as long with the race detector. race-controllers includes them.
RENDERS        = ^Test(LargeTopology|AdmissionAgreesWithDiff)$$
# Packages whose tests check only the labs. The parts race-labs and race-simulator run them.
LABS           = $(filter-out %/lab/crossplane,$(filter ./internal/test/lab% ./internal/test/simulator%,$(PACKAGES)))
# Packages that only compute and have no deadlines.
CPU_BOUND      = $(addprefix ./internal/test/,model advice arch) ./internal/xpkg ./hack/release $(filter ./internal/decide/%,$(PACKAGES))

.PHONY: test-unit
test-unit: ## Run the tests that need no external program, without the crash sweeps and the model check
	@$(IN_TMPDIR) GOGC=400 $(TEST) -short -skip $(SWEEPS) $(SWEPT) $(filter-out $(NOT_UNIT),$(PACKAGES))

.PHONY: test
test: tools ## Run all required tests; TEST_FLAGS=-count=1 ignores cached results
	@$(IN_TMPDIR) GOGC=400 $(MAKE) --no-print-directory --keep-going -j3 test-with-deadlines test-cpu test-contract

# Tests on real etcd members and API servers have deadlines, so only two packages run at a time: under more load, etcd members miss their
# heartbeats. test-cpu uses the idle time at the lowest priority. test-misuse and test-contract mostly wait, and so does the target in
# TEST_FIRST, which runs before the suites.
.PHONY: test-with-deadlines test-misuse test-suites test-race test-cpu test-contract
test-with-deadlines:
	@status=0; $(MAKE) --no-print-directory --keep-going -j2 test-misuse test-suites || status=$$?; \
		$(MAKE) --no-print-directory test-race && exit $$status

test-misuse:
	@$(TEST) ./internal/test/misuse

test-suites: $(TEST_FIRST)
	@$(TEST) -p $(TEST_PARALLEL) -skip $(SWEEPS) $(filter-out ./internal/test/misuse $(CONCURRENT) $(CPU_BOUND) $(LABS),$(PACKAGES))
	@$(TEST) -run '$(RENDERS)' ./internal/webhook

test-contract:
	@$(TEST) -p 1 -run '^Test(Contract|ManualInstallsOnlyReleaseFiles|EveryOperation)$$' $(addprefix ./internal/test/,simulator lab/e2e lab/crashsweep)

test-race:
	@$(TEST_RACE) -p $(TEST_PARALLEL) -skip '$(RENDERS)' $(CONCURRENT)
	@$(TEST_RACE) -run '^TestRemovalSurvivesCrashes$$|Watch' ./internal/controller/talosmachine

test-cpu:
	@nice -n 19 env $(TEST) -run $(SWEEPS) $(SWEPT)
	@nice -n 19 env $(TEST) $(CPU_BOUND)

.PHONY: compat
compat: ## Check the documented interfaces of the latest release, and the stored data of all releases; needs the Git history
	@CGO_ENABLED=0 $(GO) test -trimpath -count=1 -timeout $(TEST_TIMEOUT) ./internal/test/releases -compat

.PHONY: bench
bench: build tools ## Measure resource usage and latency with up to 5,000 machines and 500 clusters (three hours); SHORT=1 takes 5 minutes
	@bin/lab bench --sizes=$(BENCH_SIZES) $(if $(SHORT),--part=rest --settle=30s --window=1m) $(BENCH_FLAGS)
	@$(if $(SHORT)$(filter --part%,$(BENCH_FLAGS)),,bin/lab e2e --part=times)

.PHONY: bench-jobs
bench-jobs: build tools ## Measure how much time the product adds to each job (one hour); see JOBS_FLAGS=--help
	@bin/lab jobs $(JOBS_FLAGS)
	@$(if $(JOBS_FLAGS),,bin/lab up)

.PHONY: soak
soak: build tools ## Run random requests and faults for MINUTES, starting at SEED (0 is random); prints the seed and minimizes failures
	@bin/lab soak --seed=$(SEED) --minutes=$(MINUTES) $(SOAK_FLAGS)

.PHONY: prove
prove: tools ## Run the outdated slow checks of the model, the fault catalog, the race detector and kills during removals
	@$(SLOW) prove

.PHONY: sweep
sweep: build tools ## Kill the provider after each write of each workflow and check that it recovers (hours); see SWEEP_FLAGS=--help
	@bin/lab crashsweep --labs 4 $(SWEEP_FLAGS)

.PHONY: talosctl
talosctl: ## Run an unmodified talosctl against simulated machines and check internal/test/simulator/TALOSCTL.md
	@$(TEST) -v -count=1 -tags slow -run '^TestTalosctl$$' ./internal/test/simulator

.PHONY: tools
tools: ## Build and cache the external programs for the tests and the demo
	@$(PREPARE) -all

.PHONY: build
build: ## Build the commands into bin/
	@echo "building the commands into bin/"
	@CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...

.PHONY: install
install: ## Install ichorctl and the kubectl plugin into GOBIN (default: ~/go/bin)
	@CGO_ENABLED=0 $(GO) install -trimpath -ldflags '$(LDFLAGS)' ./cmd/ichorctl ./cmd/kubectl-ichor

.PHONY: package
package: ## Build the Crossplane packages into bin/packages
	@$(XPKG) build

.PHONY: publish
publish: ## Build the packages and push them: make publish REGISTRY=... VERSION=v0.1.0
	@$(XPKG) push

.PHONY: deploy
deploy: ## Build and push the packages, and install them in the cluster of your kubeconfig: make deploy REGISTRY=...; see INSTALL_FLAGS=--help
	@$(XPKG) push $(addprefix --arch=,$(ARCH))
	@$(RUN) ./cmd/ichorctl install --registry '$(REGISTRY)' --package-version '$(VERSION)' $(INSTALL_FLAGS)

.PHONY: release
release: ## Build the packages, ichorctl, manifests and schemas into dist/: make release VERSION=v0.1.0 REGISTRY=...
	@$(RUN) ./hack/release build --dir='$(RELEASE_DIR)' --registry='$(REGISTRY)' --tag='$(VERSION)' --platforms='$(PLATFORMS)' \
		--download-url='$(DOWNLOAD_URL)'

.PHONY: release-push
release-push: ## Push the packages in dist/ to the registry that they were built for
	@$(RUN) ./hack/release push --dir='$(RELEASE_DIR)'

# Crossplane 2.4 verifies only the signature format of cosign 2, so the two format flags override the defaults of cosign 3.
.PHONY: release-sign
release-sign: ## Sign the pushed packages with cosign; COSIGN_KEY=... selects a key, otherwise signing is keyless
	@packages=$$(cat '$(RELEASE_DIR)/packages.txt'); \
		$(COSIGN) sign --yes --new-bundle-format=false --use-signing-config=false $(if $(COSIGN_KEY),--key='$(COSIGN_KEY)') \
		$(COSIGN_FLAGS) $$packages

.PHONY: release-github
release-github: ## Create a draft GitHub release for the tag VERSION with the files in dist/; needs the GitHub CLI
	@grep -qF ':$(VERSION)@' '$(RELEASE_DIR)/packages.txt' || { echo "$(RELEASE_DIR) has no release $(VERSION); run make release"; exit 1; }
	@gh release create '$(VERSION)' --verify-tag --draft $(if $(findstring -,$(VERSION)),--prerelease) --title '$(VERSION)' \
		--notes 'See CHANGELOG.md for changes and upgrade steps, and docs/install.md for installation.' '$(RELEASE_DIR)'/*

.PHONY: test-sign
test-sign: ## Test make release-sign with a temporary key and a loopback registry; needs cosign
	@$(TEST) -count=1 -tags slow -run '^TestSign$$' ./hack/release

.PHONY: lint
lint: ## Run the wording check and the Go linters
	@CGO_ENABLED=0 $(GO) test -trimpath -count=1 -run '^TestWording' ./internal/test/arch
	@$(LINT) run ./...

# The optional external linters are disabled, so that the result does not depend on the installed programs.
.PHONY: lint-workflows
lint-workflows: ## Check the GitHub workflows with actionlint
	@$(ACTIONLINT) -shellcheck= -pyflakes= .github/workflows/*.yaml

.PHONY: monitoring
monitoring: ## Validate the Prometheus alerts and run their tests
	@$(PROMTOOL) check rules cluster/monitoring/alerts.yaml
	@$(PROMTOOL) test rules cluster/monitoring/alerts_test.yaml

.PHONY: generate
generate: ## Regenerate deep copy methods, CRDs, XRDs and the reference pages
	@rm -rf package/crds
	@$(GEN) object:headerFile=hack/boilerplate.go.txt paths=./apis/...
	@$(GEN) crd:crdVersions=v1 paths=./apis/v1alpha1/... output:crd:artifacts:config=package/crds
	@$(GEN) crd:crdVersions=v1 paths=./apis/topology/... output:crd:stdout | $(RUN) ./hack/xrd package/configuration
	@$(RUN) ./hack/reference

.PHONY: fields
fields: ## Regenerate the list of the configuration fields that each Talos version has added; downloads the schemas
	@list=$$($(RUN) ./hack/fields v1.12.7 v1.13.9 v1.14.1); echo "$$list" > internal/talos/machineconfig/fields.txt

.PHONY: verify
verify: generate ## Check the links in the manual, and that the generated files and go.mod are up to date
	@$(RUN) ./hack/links
	@$(GO) mod tidy
	@git diff --exit-code -- $(GENERATED) || { echo "verify: generated files are out of date; commit the changes above"; exit 1; }
	@new=$$(git ls-files --others --exclude-standard -- $(GENERATED)); \
		test -z "$$new" || { echo "verify: generated files are not under version control:" $$new; exit 1; }
