#!/bin/bash
# Eight forked workers that sample one inherited array of 400 MB.
# packages: python3-numpy
# long: 5
[ "$1" = prepare ] || python3 /tmp/sources/quantiles.py
