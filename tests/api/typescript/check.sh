#!/bin/sh
# Generates TypeScript types from the OpenAPI document, and compiles calls.ts with them. Needs npm.
set -eu
here=$(dirname "$0")
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

"$here/../../../.venv/bin/python" - >"$work/api.json" <<'PYTHON'
import json
from raftyard import Yard

with Yard(1, clock="virtual") as yard:
    print(json.dumps(yard.ask_server("GET", "openapi.json")))
PYTHON
cp "$here/calls.ts" "$work"
cd "$work"
npm install --prefix . --silent --no-audit openapi-typescript@7 openapi-fetch typescript@5
npx openapi-typescript api.json --output api.ts
npx tsc --strict --noEmit --target es2022 --module preserve calls.ts
