# Runs everything in .ci/run as parallel jobs, "make test" on macOS and Windows too, and govulncheck.
name: test

on:
  push:
    branches: ["**"] # for a tag, release.yaml calls this workflow
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  CGO_ENABLED: "0" # like a release; the race detector turns it on where needed
  GOFLAGS: -gcflags=all=-dwarf=false # as in .ci/run

defaults:
  run:
    shell: bash

jobs:
  # Runs without sudo and installs nothing but Go.
  short:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: ./.github/actions/go-cache
        with:
          name: ${{ matrix.os }}
      - run: make test RESULTS=bin/results
      - if: runner.os == 'Linux'
        uses: actions/upload-artifact@v6
        with:
          name: results-short
          path: bin/results
          if-no-files-found: error
          overwrite: true
          retention-days: 7

  full:
    strategy:
      fail-fast: false
      matrix:
        # The audit fails if a part of test/suite/parts.go is missing here.
        parts:
          - raced
          - programs
          - core
          - browser clients
          - stored unraced examples deploy dist
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    container:
      image: golang:1.27-bookworm
      # The tests mount small disks, create network namespaces, attach strace, and leave orphans for init to reap.
      # Docker's default profiles deny mount and io_uring, and its /dev/shm is too small for Chromium.
      options: >-
        --init --shm-size 2g --cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add SYS_PTRACE
        --security-opt apparmor=unconfined --security-opt seccomp=unconfined
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - name: Trust the checkout, which the runner's user owns
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/go-cache
        with:
          name: ${{ matrix.parts }}
      - run: make test-all PARTS="${{ matrix.parts }}" RESULTS=bin/results
      - uses: actions/upload-artifact@v6
        with:
          name: results-${{ matrix.parts }}
          path: bin/results
          if-no-files-found: error
          overwrite: true
          retention-days: 7

  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: golang:1.27-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the version of the Debian package depends on the tags
          persist-credentials: false
      - name: Trust the checkout, which the runner's user owns
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/go-cache
        with:
          name: checks
      - run: .ci/run checks

  # The audit does not require this job, because a new advisory would block unrelated changes. A release does.
  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - run: make vulnerabilities

  # Passes only if the tests and checks passed and every test ran, so branch protection needs to require only this job.
  audit:
    needs: [short, full, checks]
    if: always() # branch protection accepts a skipped job
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - name: Fail if another job did not pass
        if: needs.short.result != 'success' || needs.full.result != 'success' || needs.checks.result != 'success'
        run: exit 1
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/download-artifact@v7
        with:
          pattern: results-*
          merge-multiple: true
          path: bin/results
      - run: make test-audit RESULTS=bin/results
