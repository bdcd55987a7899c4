#!/bin/sh
# Builds the previous release and its packages in .cache/previous-release, for the tests of upgrades. Keeps a finished build.
set -eu
# `npm version` rewrites these two lines.
# Version 0.4.0.
commit=46c2612a

cd "$(dirname "$0")/.."
target=.cache/previous-release
[ ! -e $target/built-$commit ] || exit 0
rm -rf $target
mkdir -p $target
git archive $commit | tar -x -C $target
cd $target
npm ci --no-audit --no-fund --loglevel=error
# These packages are only for tests. A variable, unlike the flag, does not disturb versions that have no test builds.
export PACKAGE_TEST_BUILD=true
for format in deb archive; do npm run --silent package -- --only $format --compression 0; done
touch built-$commit
