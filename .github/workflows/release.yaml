# Publishes a tag: its files as a release, its images and its chart in the owner's registry.
# Nothing is published until all tests have passed and the files have been started.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    uses: ./.github/workflows/test.yaml

  build:
    outputs:
      go-version: ${{ steps.go.outputs.go-version }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          # Unless named, the tag loses its tagger, the packages' maintainer: https://github.com/actions/checkout/issues/290
          ref: ${{ github.ref }}
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        id: go
        with:
          # Its latest patch: go.mod names the oldest that will do.
          go-version: "1.27"
          check-latest: true
          cache: false
      - name: Build
        run: scripts/dist.sh -r "$GITHUB_REF_NAME"
      - name: Add the conformance report
        run: make conformance && mv bin/conformance.md bin/dist
      - name: Render the chart
        run: helm template --kube-version 1.27.0 bin/dist/linnet-*.tgz
      - uses: actions/upload-artifact@v6
        with:
          name: dist
          path: bin/dist
          compression-level: 0
          if-no-files-found: error
          overwrite: true
          retention-days: 7

  smoke-test:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        include:
          - { os: ubuntu-24.04, platform: linux/amd64 }
          - { os: ubuntu-24.04-arm, platform: linux/arm64 }
          - { os: macos-15, platform: darwin/arm64 }
          - { os: windows-2025, platform: windows/amd64 }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: bin/dist
      - name: Install podman if the runner lacks it
        if: runner.os == 'Linux'
        run: command -v podman || { sudo apt-get update && sudo apt-get install -y podman; }
      - run: scripts/smoke-test.sh bin/dist ${{ matrix.platform }}

  publish:
    needs: [test, build, smoke-test]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    # One at a time, so that no higher release is published between reading the tags and moving "latest".
    concurrency: publish
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # scripts/is-latest.sh needs all tags
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: bin/dist
      - name: Push the images and the chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          podman login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          scripts/publish.sh bin/dist "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GO_VERSION: ${{ needs.build.outputs.go-version }}
        run: |
          candidate=false
          [[ $GITHUB_REF_NAME != *-* ]] || candidate=true
          latest=$(scripts/is-latest.sh "$GITHUB_REF_NAME")
          gh release create "$GITHUB_REF_NAME" bin/dist/* --verify-tag --prerelease="$candidate" --latest="$latest" \
            --notes "Built with Go $GO_VERSION. See CHANGELOG.md for the changes, and docs/guides/deploying.md for installation."
