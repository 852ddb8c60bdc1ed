name: release
on:
  push: { tags: ["v[0-9]*"] }
permissions: { contents: read }
jobs:
  files:
    runs-on: ubuntu-latest
    container: rust:bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/setup
      - run: packaging/release --unchecked target/files # a new machine does not know which parts have passed
      - uses: actions/upload-artifact@v4
        with: { name: "kraftig-${{ github.ref_name }}", path: target/files, if-no-files-found: error }
