name: nightly
on:
  schedule: [{ cron: "0 1 * * *" }]
  workflow_dispatch:
permissions: { contents: read }
jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        part: [
          optimized, code, libraries, compatibility, operations, packages, proofs, checker, models, liveness, simulation,
          histories, damage, stores, coverage, clients, quorum, faults, faults-kafka, directories, kafka, mixed-4.2, tiering, load,
        ]
    runs-on: ubuntu-latest
    # The tests run as root on Debian 12, and create networks and disks of their own.
    container: { image: "rust:bookworm", options: --privileged --init }
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 } # two parts build earlier releases
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with: { environment-file: .github/environment.yml }
      - uses: actions/setup-go@v5 # for the clients in Go
        with: { go-version: "1.27", cache: false }
      - run: bash .ci/run --all ${{ matrix.part }}
        shell: micromamba-shell {0}
