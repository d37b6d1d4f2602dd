#!/bin/bash
# A permutation test in R, on eight forked workers.
# packages: r-base-core
# long: 6
[ "$1" = prepare ] || Rscript /tmp/sources/permutations.R
