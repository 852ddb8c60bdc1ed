name: gate
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }
jobs:
  gate:
    runs-on: ubuntu-latest
    # The tests run as root on Debian 12, and create networks and disks of their own.
    container: { image: "rust:bookworm", options: --privileged --init }
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with: { environment-file: .github/environment.yml }
      - run: bash .ci/run
        shell: micromamba-shell {0}
