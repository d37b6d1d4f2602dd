#!/bin/bash
# A sweep over four parameters of an OpenMP program that reports its progress.
# packages: gcc libc6-dev parallel openssh-client
# by hand: parallel
set -e
case $1 in
prepare) exec gcc -O2 -fopenmp /tmp/sources/particles.c -lm -o particles ;;
by-hand) parallel -j1 -S :,n2,n3,n4 --workdir "$PWD" './particles {} > range-{}.txt' ::: 2 3 5 8 ;;
*)
  for range in 2 3 5 8; do ./particles $range > range-$range.txt & done
  wait
  ;;
esac
md5sum range-*.txt
