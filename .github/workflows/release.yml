name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: mamba-org/setup-micromamba@v3
      - name: Check that the tag has the version of the package
        run: grep --quiet --line-regexp --fixed-strings "__version__ = \"${GITHUB_REF_NAME#v}\"" console/__init__.py
      - run: .ci/run archive  # builds dist/, and starts the demo from the archive
      - run: sha256sum --check SHA256SUMS
        working-directory: dist
      - uses: actions/upload-artifact@v6
        with:
          name: watchkeeper-${{ github.ref_name }}
          path: dist/
          if-no-files-found: error
