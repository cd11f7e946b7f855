# This workflow passes actionlint, but has never run on GitHub. So these steps are untested: logging in to a registry,
# `docker buildx`, the default base image, real binaries for ARM and macOS, passing files between jobs, and drafting the release.
name: Release

on:
  push:
    tags: ["v*"]
  # A manual run builds and checks the files on every system and the image, and publishes nothing.
  workflow_dispatch:

permissions:
  contents: read

env:
  IMAGE_REPOSITORY: ghcr.io/${{ github.repository }}

jobs:
  dist:
    name: ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        # Programs run on systems whose C library is at least as new as the builder's, so Linux builds on Debian 12.
        include:
          - system: linux-x86_64
            runner: ubuntu-24.04
            container: python:3.15-bookworm
          - system: linux-aarch64
            runner: ubuntu-24.04-arm
            container: python:3.15-bookworm
          - system: macos-aarch64
            runner: macos-15
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    # The programs have never been linked on macOS, so a failure there only leaves its files out of the release.
    continue-on-error: ${{ startsWith(matrix.system, 'macos') }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/toolchains
        with:
          targets: wasm32-unknown-unknown
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - run: make dist
      - run: make test-dist
      - uses: actions/upload-artifact@v5
        with:
          name: ${{ matrix.system }}
          path: dist
          if-no-files-found: error

  publish:
    needs: dist
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v6
        with:
          path: parts
      - uses: ./.github/actions/toolchains
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - name: Use the Dockerfile's base image
        run: sed -n 's/^ARG BASE=/SILHOUETTE_IMAGE_BASE=/p' Dockerfile >>"$GITHUB_ENV"
      # These go by the event and not by the ref, since a manual run may start from a tag.
      - name: Build and check the image
        if: github.event_name != 'push'
        run: make release-images PARTS='parts/*'
      - name: Build, check and push the image, push the charts, and draft the release
        if: github.event_name == 'push'
        run: |
          docker login --username "$GITHUB_ACTOR" --password-stdin "${IMAGE_REPOSITORY%%/*}" <<<"$GH_TOKEN"
          make push-release draft-release PARTS='parts/*'
        env:
          GH_TOKEN: ${{ github.token }}
