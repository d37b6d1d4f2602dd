#!/bin/bash
# Cross-validation on eight of joblib's workers, which map their data from a file.
# packages: python3-sklearn
# long: 6
[ "$1" = prepare ] || python3 /tmp/sources/trees.py
