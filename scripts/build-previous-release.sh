#!/bin/sh
# Builds the previous release and its packages in .cache/previous-release, for the tests of upgrades. Keeps a finished build.
set -eu
# `npm version` rewrites these two lines.
# Version 0.5.0.
commit=b7cddfca

cd "$(dirname "$0")/.."
target=.cache/previous-release
[ ! -e $target/built-$commit ] || exit 0
rm -rf $target
mkdir -p $target
git archive $commit | tar -x -C $target
cd $target
npm ci --no-audit --no-fund --loglevel=error
for format in deb archive; do npm run --silent package -- --test-build --only $format --compression 0; done
touch built-$commit
