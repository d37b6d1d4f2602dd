"""Maps a function over six workers. Arguments: the number of tasks, and the loop count of each."""

import sys
from multiprocessing import Pool


def task(steps):
    return sum(step * step % 7 for step in range(steps))


if __name__ == "__main__":
    tasks, steps = map(int, sys.argv[1:])
    with Pool(6) as pool:
        print(sum(pool.map(task, [steps] * tasks, chunksize=1)))
