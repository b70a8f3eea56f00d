name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    # The other stages of .ci/run start engines and hosts, which needs privileges: see .ci/README.md.
    container:
      image: python:3.15-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash .ci/run quick
      - run: .venv/bin/pip install --constraint .ci/constraints.txt -e '.[check]'
      - run: .ci/lint
      - run: .ci/types
