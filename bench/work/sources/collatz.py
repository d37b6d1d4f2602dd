"""Counts the steps of Collatz sequences. The argument, if any, is the number of workers."""

import os
import sys
from multiprocessing import Pool


def count_steps(first):
    steps = 0
    for number in range(first, first + 10_000):
        while number > 1:
            number = 3 * number + 1 if number % 2 else number // 2
            steps += 1
    return steps


with Pool(*map(int, sys.argv[1:])) as workers:
    print(sum(workers.imap(count_steps, range(1, 1_500_000 * int(os.environ["TIMES"]), 10_000))))
