name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # The release workflow runs these checks first.

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    name: make ${{ matrix.targets }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        targets:
          - verify lint lint-workflows monitoring
          - compat slow-status
          - test TEST_FLAGS=-count=1
          - demo
          - e2e E2E_FLAGS=--part=short
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # make compat reads the latest release.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: make ${{ matrix.targets }}
