#!/bin/bash
# Eight MPI ranks that exchange a number about twice in a second of computing.
# packages: openmpi-bin python3-mpi4py openssh-client
case $1 in
prepare) ;;
by-hand)
  # The nodes have no interface but loopback, which Open MPI avoids by default.
  mpirun --host localhost:2,n2:2,n3:2,n4:2 --bind-to none --prtemca if_include lo \
    --mca btl self,sm,tcp --mca btl_tcp_if_include lo --mca mpi_yield_when_idle 1 python3 /tmp/sources/integral.py
  ;;
*) mpirun -n 8 --oversubscribe python3 /tmp/sources/integral.py ;;
esac
