# golangci-lint v2. A finding is fixed, not silenced; the exception is
# "//nolint:name // reason" on its line. Run it with "make lint". Rules that no
# linter knows, such as naked go statements and topics split by hand, are tested
# by test/arch.
version: "2"

run:
  build-tags: [acceptance] # also lint the tests that CI does not run

linters:
  default: none
  enable:
    - bodyclose
    - depguard
    - errcheck
    - errorlint
    - exhaustive
    - forbidigo
    - gosec
    - govet
    - ineffassign
    - misspell
    - modernize
    - noctx
    - nolintlint
    - sloglint
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usetesting

  settings:
    depguard:
      # Who may import whom is tested by test/arch. Here only what no
      # package may import.
      rules:
        everywhere:
          files: ["$all"]
          deny:
            - {pkg: log$, desc: inject a *slog.Logger}
            - {pkg: io/ioutil, desc: deprecated; use io and os}
            - {pkg: math/rand$, desc: use math/rand/v2}
            - {pkg: github.com/pkg/errors, desc: use errors and fmt}
            - {pkg: gopkg.in/yaml.v3, desc: use go.yaml.in/yaml/v4}
            - {pkg: github.com/stretchr/testify, desc: "write the comparison, it is one line"}
    errcheck:
      check-type-assertions: true
      exclude-functions:
        # Closing a connection or listener is the act; its error has no reader.
        - (net.Conn).Close
        - (net.Listener).Close
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: wait for the event; in tests use testing/synctest
        - pattern: ^fmt\.Print(f|ln)?$
          msg: write to an io.Writer you were given
        - pattern: ^log\.
          msg: inject a *slog.Logger
        - pattern: ^slog\.(Debug|Info|Warn|Error|Log|LogAttrs|Default|SetDefault)(Context)?$
          msg: inject a *slog.Logger
        - pattern: ^(print|println)$
          msg: write to an io.Writer you were given
    gosec:
      excludes:
        - G104 # errcheck asks the same, better
        - G115 # conversions of lengths that were checked before
        - G304 # files named by the operator's configuration
        - G703 # the same, found by another way
        - G404 # math/rand/v2 where no secret is made
      config:
        G302: "0640" # the group may read files, as it may enter directories
    govet:
      enable-all: true
      disable:
        - fieldalignment # order fields for the reader; the hot ones have their own tests
        - shadow # err in an inner scope is fine
    misspell:
      ignore-rules: [mosquitto]
    nolintlint:
      require-explanation: true
      require-specific: true
    sloglint:
      no-global: all
      static-msg: true
      msg-style: lowercased
      key-naming-case: snake
      no-mixed-args: true
      args-on-sep-lines: false
    staticcheck:
      checks: [all, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -QF1008]

  exclusions:
    generated: strict
    rules:
      # Tests may hand an error-free Close or Write by, and use weak secrets.
      - path: _test\.go$|^mqtt/internal/testkit/
        linters: [errcheck, gosec, noctx, unparam]
      # Reason code names are no credentials; views into a buffer need unsafe.
      - path: ^packets/
        linters: [gosec]
        text: G101|G103
      # Standard output is what these commands are for.
      - path: ^(cmd|cmd/linnet/internal/serve)/
        linters: [forbidigo]
        text: fmt\.Print

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable:
    - gci
    - gofumpt
  settings:
    gci:
      sections: [standard, default, prefix(github.com/linnetmq/linnet)]
    gofumpt:
      module-path: github.com/linnetmq/linnet
