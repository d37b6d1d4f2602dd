"""Correlates the mean spectra of noise."""

import os
from multiprocessing import Pool

import numpy


def correlate(trial):
    noise = numpy.random.default_rng(trial).standard_normal
    spectra = numpy.stack([abs(numpy.fft.rfft(noise((400, 512)))).mean(axis=0) for _ in range(70)])
    return (spectra.T @ spectra).mean()


with Pool(8) as workers:
    print(round(sum(workers.imap(correlate, range(48 * int(os.environ["TIMES"])))), 1))
