#!/bin/bash
# Builds two C libraries from the source of binutils with make -j8. Most compiler runs are short.
# packages: binutils-source gcc libc6-dev make xz-utils distcc openssh-client
# by hand: distcc
set -e
if [ "$1" = prepare ]; then
  mkdir source
  tar -C source --strip-components=1 --exclude={gas,ld,gold,gprofng,opcodes,bfd} -xf /usr/src/binutils/binutils-*.tar.xz
  for library in libiberty zlib; do (mkdir $library && cd $library && ../source/$library/configure -q CFLAGS=-O2); done
  exit
fi
compiler=gcc
[ "$1" != by-hand ] || compiler='distcc gcc'
export DISTCC_HOSTS='@n2/2 @n3/2 @n4/2'
for library in libiberty zlib; do make -j8 CC="$compiler" -C $library > $library.log; done
cat {libiberty,zlib}/*.o | md5sum
