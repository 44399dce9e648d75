name: Go build cache
description: >-
  Caches compiled packages for one job. The cache of actions/setup-go has the same key in all jobs, although they
  compile different things. Modules are downloaded instead, to stay within the repository's cache quota.
inputs:
  name:
    description: Identifies the job.
    required: true
runs:
  using: composite
  steps:
    - id: go
      shell: bash
      run: |
        echo "cache=$(go env GOCACHE)" >>"$GITHUB_OUTPUT"
        echo "version=$(go env GOVERSION)" >>"$GITHUB_OUTPUT"
    - uses: actions/cache@v5
      with:
        path: ${{ steps.go.outputs.cache }}
        key: go-${{ inputs.name }}-${{ steps.go.outputs.version }}-${{ hashFiles('**/go.sum') }}
        restore-keys: go-${{ inputs.name }}-${{ steps.go.outputs.version }}-
    - name: Discard cached test results, and download the modules
      shell: bash
      run: |
        go clean -testcache
        go mod download
