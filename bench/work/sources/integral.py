"""Integrates a bell curve by the rectangle rule, one interval after the other."""

from math import exp

from mpi4py.MPI import COMM_WORLD as ranks

STEPS = 10_000_000
area = 0
for start in range(-4, 4):
    heights = (exp(-((start + step / STEPS) ** 2)) for step in range(ranks.rank, STEPS, ranks.size))
    area += ranks.allreduce(sum(heights) / STEPS)
if ranks.rank == 0:
    print(round(area, 8))
