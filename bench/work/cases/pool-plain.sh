#!/bin/bash
# A pool of eight workers in plain Python.
# packages: python3
# long: 6
[ "$1" = prepare ] || python3 /tmp/sources/collatz.py 8
