#!/bin/bash
# A pool of eight workers that use numpy, and now and then OpenBLAS.
# packages: python3-numpy libopenblas0-pthread
# long: 6
[ "$1" = prepare ] || python3 /tmp/sources/spectra.py
