name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml

  release:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write # Creates the GitHub release.
      packages: write # Pushes to ghcr.io.
      id-token: write # Signs without a key.
    env:
      VERSION: ${{ github.ref_name }}
      DOWNLOAD_URL: ${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # make slow-status needs the commits since the previous release.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # A release must not depend on a cache that other workflows write.
      - run: make slow-status STRICT=1
      - uses: sigstore/cosign-installer@v4.0.0
        with:
          cosign-release: v3.0.4
      - run: make test-sign
      # Repository names in a registry must be lower case.
      - run: make release REGISTRY="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: make release-push
      - run: make release-sign
      - run: make release-github
        env:
          GH_TOKEN: ${{ github.token }}
