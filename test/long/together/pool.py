"""A pool whose workers write into the home directory until /tmp/enough exists."""
import errno
import os
from multiprocessing import Pool


def work(number):
    total = sum(i * i % 7 for i in range(700_000))
    try:
        with open(f"rounds/{number}", "w") as file:
            file.write(f"{total}\n")
    except OSError as error:
        # A standby lacks the files that are newer than its copy.
        if error.errno != errno.ESTALE:
            raise
    return total


os.mkdir("rounds")
totals = []
with Pool(3) as pool:
    while not os.path.exists("/tmp/enough"):
        totals += pool.map(work, range(len(totals), len(totals) + 6))
with open("result", "w") as file:
    print(*set(totals), file=file)
