# Few linters, each chosen for bugs that it finds or for a boundary that it guards. internal/test/arch proves the rest.
version: "2"
run:
  timeout: 20m
  # Two runs on one machine, such as CI and an editor, take turns. Else the second fails as if it had found something.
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
        # Deciding is pure: it cannot read a clock, a network or a log because it cannot import one.
        decide:
          list-mode: strict
          files: ["**/internal/decide/**/*.go", "!$test"]
          allow: [cmp$, errors$, fmt$, maps$, net/netip$, slices$, strings$, time$, github.com/maesh/provider-ichor/apis/reasons, github.com/maesh/provider-ichor/internal/compat, github.com/maesh/provider-ichor/internal/decide]
        # One client to a Talos API. The simulator is the other side of it, machineconfig only uses its configuration types.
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
        # The simulator may not share the product's opinions, or a wrong opinion would pass its own test.
        simulator:
          files: ["**/internal/test/simulator/**"]
          deny:
            - {pkg: github.com/maesh/provider-ichor/internal/decide, desc: "the simulator shares no opinion with the product"}
            - {pkg: github.com/maesh/provider-ichor/internal/survey, desc: "the simulator shares no opinion with the product"}
            - {pkg: github.com/maesh/provider-ichor/internal/act, desc: "the simulator shares no opinion with the product"}
            - {pkg: github.com/maesh/provider-ichor/internal/controller, desc: "the simulator shares no opinion with the product"}
        tests:
          files: ["$test"]
          deny:
            - {pkg: github.com/stretchr/testify, desc: "tables and cmp.Diff"}
            - {pkg: github.com/onsi, desc: "tables and cmp.Diff"}
    errcheck:
      # What is printed for people: nobody is left to tell that nobody reads. Writers that buffer report it when they are flushed.
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln]
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - {pattern: '^time\.(Now|Since|Until|Sleep|After|AfterFunc|NewTimer|NewTicker|Tick)$', pkg: '^time$', msg: "take the clock as a value"}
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
      # The clock is read where processes are wired, and by the other side of the wire, which has real waits to keep.
      - {path: '(^|/)(cmd|hack)/', linters: [forbidigo]}
      - {path: 'internal/test/', linters: [forbidigo]}
      # A simulated machine lives by its own context, as a real one lives on when its caller has gone.
      - {path: '^(cmd/talossim|internal/test/simulator)/', linters: [contextcheck]}
      # Clusters that began before Talos 1.14 keep the old form of a configuration for as long as they live.
      - {path: 'internal/talos/machineconfig/', text: 'SA1019: .* is deprecated', linters: [staticcheck]}
      # A simulated machine serves what old clients call, and its tests call it as they do.
      - {path: 'internal/test/simulator/', text: 'SA1019: .* is deprecated', linters: [staticcheck]}
      # A marker of controller-gen is one line, whatever it says.
      - {source: '\+kubebuilder', linters: [lll]}
      - {path: '_test\.go$', linters: [lll, forbidigo, gocyclo, unparam, noctx, errcheck, contextcheck, revive]}
issues:
  # Everything at once: a finding that hides behind others, of its kind or on its line, is found by whoever fixes those.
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
