name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The tests install Debian 12 packages as root. The privileges are for network namespaces, tmpfs and io_uring.
    container:
      image: node:20-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade test runs the last release.
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          # Builds etcd.
          go-version: "1.26"
          cache: false
      - run: bash .ci/run
