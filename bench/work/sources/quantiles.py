"""Estimates a quantile of a large table from many samples."""

import os
from multiprocessing import Pool

import numpy

table = numpy.random.default_rng(0).exponential(size=400_000_000 // 8)


def estimate(trial):
    choose = numpy.random.default_rng(trial).choice
    return numpy.mean([numpy.sort(choose(table, 20_000))[18_000] for _ in range(300)])


with Pool(8) as workers:
    print(round(sum(workers.imap(estimate, range(100 * int(os.environ["TIMES"])))), 6))
