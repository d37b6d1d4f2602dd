#!/bin/bash
# A pool of the default width, which is the number of CPUs at home.
# packages: python3
# long: 2
# by hand: mosrun --wide
[ "$1" = prepare ] || python3 /tmp/sources/collatz.py
