#!/bin/sh
# CRIU action script: moves CRIU and itself out of the job's cgroup and freezes it, through the descriptors of relay.pl.
[ "$CRTOOLS_SCRIPT_ACTION" = pre-resume ] || exit 0
echo $PPID > /proc/1/fd/8 && echo 0 > /proc/1/fd/8 && echo 1 > /proc/1/fd/7
