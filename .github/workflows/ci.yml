name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-latest
    # The tests check the Debian packages, so they need Debian. They create network namespaces and
    # mount small disks, so the container is privileged. --init reaps the processes that they kill.
    container:
      image: debian:12
      options: --privileged --init
    steps:
      # Without git, the checkout would be an archive, from which the release cannot be built.
      - name: Install git
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the compatibility tests build the latest release from the history
          persist-credentials: false
      - uses: azure/setup-helm@v5 # Debian has no package of it, and the chart's tests need it
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install GCC, CMake and Node.js
        run: packaging/toolchain.sh /toolchain && echo /toolchain/bin >>"$GITHUB_PATH"
      - name: Run the tests
        timeout-minutes: 90
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: build/run/
