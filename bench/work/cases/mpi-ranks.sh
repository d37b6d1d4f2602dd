#!/bin/bash
# Eight MPI ranks that exchange a number about twice in a second of computing.
# packages: openmpi-bin python3-mpi4py openssh-client
# by hand: mpirun
case $1 in
prepare) ;;
by-hand)
  # The ranks share the host's CPUs, so one that waits must not spin.
  mpirun --host localhost:2,n2:2,n3:2,n4:2 --bind-to none --mca mpi_yield_when_idle 1 python3 /tmp/sources/integral.py
  ;;
*) mpirun -n 8 --oversubscribe python3 /tmp/sources/integral.py ;;
esac
