#!/bin/sh
# Checks the console's types against the OpenAPI files with tsc, and lints it and its tests with eslint.
set -eu
cd "$(dirname "$0")/../.."
tools=tests/console/node_modules/.bin

mkdir -p build/console
node tests/console/api_types.js >build/console/api.d.ts
$tools/tsc -p tests/console
$tools/eslint --max-warnings 0 -c tests/console/eslint.config.js broker/front/console tests/console
echo "console: tsc and eslint found nothing"
