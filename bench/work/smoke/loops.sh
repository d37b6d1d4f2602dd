#!/bin/bash
# Four short loops, which need no package beyond the default image.
[ "$1" = prepare ] || seq 4 | xargs -P4 -n1 perl -le '$sum += $_ % 7 for 1 .. 1e7; print $sum + shift' | sort
