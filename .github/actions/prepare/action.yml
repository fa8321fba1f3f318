name: Prepare
description: Prepares a Debian container with a checkout for the tests and the release build.
inputs:
  cache:
    description: Whether to reuse the etcd builds of earlier runs.
    default: "true"
runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, and the container runs as root. A local clone reads the second path.
    - run: |
        git config --system --add safe.directory "$GITHUB_WORKSPACE"
        git config --system --add safe.directory "$GITHUB_WORKSPACE/.git"
      shell: bash
    # Builds etcd.
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
        cache: false
    # Installs Helm and the other programs for the tests that Debian lacks.
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - if: inputs.cache == 'true'
      uses: actions/cache@v5
      with:
        path: ~/.cache/akasa-etcd
        key: etcd-${{ runner.arch }}-${{ hashFiles('scripts/release/etcd-programs.ts') }}
