#!/bin/bash
# A sweep over four parameters of an OpenMP program that reports its progress.
# packages: gcc libc6-dev parallel openssh-client
# long: 4
# by hand: parallel
set -e
rounds=$((25 * TIMES))
case $1 in
prepare) exec gcc -O2 -fopenmp /tmp/sources/particles.c -lm -o particles ;;
by-hand) parallel -j1 -S :,n2,n3,n4 --workdir "$PWD" "./particles {} $rounds > range-{}.txt" ::: 2 3 5 8 ;;
*)
  for range in 2 3 5 8; do ./particles $range $rounds > range-$range.txt & done
  wait
  ;;
esac
md5sum range-*.txt
