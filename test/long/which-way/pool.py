# A pool of the default width, whose workers compute until the file "enough" exists.
import os
from multiprocessing import Pool, active_children


def work(number):
    while not os.path.exists("enough"):
        sum(i * i for i in range(1_000_000))
    return number * number


# The other nodes were busy at this moment, so the test tries again.
if os.cpu_count() == 1:
    raise SystemExit(1)

with Pool() as pool:
    print(len(active_children()), "workers:", sum(pool.map(work, range(6), chunksize=1)))
