# Each linter finds real bugs or guards a package boundary. internal/test/arch checks the remaining rules.
version: "2"
run:
  # With empty caches, the linter first compiles all dependencies.
  timeout: 40m
  build-tags: [slow]
  # Concurrent runs on one machine, such as CI and an editor, wait for each other instead of failing.
  allow-serial-runners: true
linters:
  default: none
  enable:
    - bodyclose
    - containedctx
    - contextcheck
    - copyloopvar
    - depguard
    - durationcheck
    - errcheck
    - errorlint
    - exhaustive
    - forbidigo
    - gocheckcompilerdirectives
    - gochecksumtype
    - gocyclo
    - goprintffuncname
    - govet
    - importas
    - ineffassign
    - lll
    - makezero
    - misspell
    - nakedret
    - nilerr
    - noctx
    - nolintlint
    - nosprintfhostport
    - reassign
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - wastedassign
  settings:
    depguard:
      rules:
        # Decisions are pure: they cannot import a clock, a network client or a logger.
        decide:
          list-mode: strict
          files: ["**/internal/decide/**/*.go", "!$test"]
          allow: [cmp$, crypto/sha256$, errors$, fmt$, maps$, net/netip$, slices$, strings$, time$, github.com/maesh/provider-ichor/apis/phase, github.com/maesh/provider-ichor/apis/reasons, github.com/maesh/provider-ichor/internal/compat, github.com/maesh/provider-ichor/internal/decide]
        # internal/talos is the only Talos API client. The simulator implements the server, and machineconfig uses only configuration types.
        # The real Talos lab verifies machines with a client that is independent of the product, and the contract suite lists resources.
        talos-client:
          files:
            - "!**/internal/talos/*.go"
            - "!**/internal/test/contract/**"
            - "!**/internal/test/lab/e2etalos/**"
            - "!**/internal/test/simulator/**"
            - "!$test"
          deny:
            - {pkg: github.com/siderolabs/talos/pkg/machinery/client, desc: "internal/talos is the only client of a Talos API"}
            - {pkg: github.com/siderolabs/talos/pkg/machinery/api, desc: "internal/talos is the only client of a Talos API"}
        # The simulator must be independent of the product, so that a wrong assumption cannot pass its own test.
        simulator:
          files: ["**/internal/test/simulator/**"]
          deny:
            - {pkg: github.com/maesh/provider-ichor/internal/decide, desc: "the simulator must be independent of the product"}
            - {pkg: github.com/maesh/provider-ichor/internal/survey, desc: "the simulator must be independent of the product"}
            - {pkg: github.com/maesh/provider-ichor/internal/act, desc: "the simulator must be independent of the product"}
            - {pkg: github.com/maesh/provider-ichor/internal/controller, desc: "the simulator must be independent of the product"}
        tests:
          files: ["$test"]
          deny:
            - {pkg: github.com/stretchr/testify, desc: "use table tests and cmp.Diff"}
            - {pkg: github.com/onsi, desc: "use table tests and cmp.Diff"}
    errcheck:
      # A failed write to the terminal cannot be reported. Buffered writers return the error when they are flushed.
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln]
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - {pattern: '^time\.(Now|Since|Until|Sleep|After|AfterFunc|NewTimer|NewTicker|Tick)$', pkg: '^time$', msg: "inject the clock"}
        - {pattern: '^fmt\.Print', pkg: '^fmt$', msg: "log, or write to a given writer"}
    gocyclo:
      min-complexity: 16
    importas:
      no-unaliased: true
      alias:
        - {pkg: k8s.io/api/core/v1, alias: corev1}
        - {pkg: k8s.io/apimachinery/pkg/apis/meta/v1, alias: metav1}
        - {pkg: k8s.io/apimachinery/pkg/api/errors, alias: kerrors}
        - {pkg: github.com/crossplane/crossplane/apis/v2/core/v2, alias: xpv2}
        - {pkg: github.com/maesh/provider-ichor/internal/test/lab/kubernetes, alias: labkube}
    lll:
      line-length: 140
      tab-width: 1
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: error-strings
        - name: errorf
        - name: indent-error-flow
        - name: receiver-naming
        - name: unexported-return
        - name: var-naming
          arguments: [[], [], [{skip-package-name-checks: true}]]
  exclusions:
    warn-unused: true
    rules:
      # Only commands and test infrastructure may use the real clock.
      - {path: '(^|/)(cmd|hack)/', linters: [forbidigo]}
      - {path: 'internal/test/', linters: [forbidigo]}
      # A simulated machine has its own context, because it outlives the request that started it.
      - {path: '^(cmd/talossim|internal/test/simulator)/', linters: [contextcheck]}
      # Clusters created before Talos 1.14 keep the deprecated configuration format.
      - {path: 'internal/talos/(machineconfig|pki)/', text: 'SA1019: .* is deprecated', linters: [staticcheck]}
      # The simulator serves deprecated RPCs for old clients, and its tests call them.
      - {path: 'internal/test/simulator/', text: 'SA1019: .* is deprecated', linters: [staticcheck]}
      # Snapshots are also encrypted to a key from the PKI, which age cannot combine with post-quantum keys.
      - {text: 'SA1019: filippo.io/age\..* X25519', linters: [staticcheck]}
      # A controller-gen marker cannot be wrapped.
      - {source: '\+kubebuilder', linters: [lll]}
      - {path: '_test\.go$', linters: [lll, forbidigo, gocyclo, unparam, noctx, errcheck, contextcheck, revive]}
issues:
  # Report all findings in one run.
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
formatters:
  enable: [gofmt, gci, golines]
  settings:
    golines:
      max-len: 140
      tab-len: 1
      shorten-comments: false
      reformat-tags: false
      chain-split-dots: false
    gci:
      sections: [standard, default, "prefix(github.com/maesh/provider-ichor)"]
