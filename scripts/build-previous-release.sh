#!/bin/sh
# Builds the previous release in .cache/previous-release, for the tests of upgrades. Does nothing if the folder exists.
set -eu
# Version 0.1.0.
commit=88ac84c

cd "$(dirname "$0")/.."
target=.cache/previous-release
[ ! -d $target ] || exit 0
rm -rf $target.new
mkdir -p $target.new
git archive $commit | tar -x -C $target.new
(cd $target.new && npm ci --no-audit --no-fund --loglevel=error)
mv $target.new $target
