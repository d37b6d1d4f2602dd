# Computes for 400 ms for each line, and echoes it. A line `SECONDS COUNT` has a second thread compute that long, that
# many times, in between.
import concurrent.futures
import sys
import time


def compute(seconds):
    end = time.thread_time() + seconds
    while time.thread_time() < end:
        pass


pool = concurrent.futures.ThreadPoolExecutor(1)
pool.submit(compute, 0).result()
for line in sys.stdin:
    seconds, count = line.split()
    for _ in range(int(count)):
        pool.submit(compute, float(seconds)).result()
        time.sleep(0.001)
    compute(0.4)
    print(line.strip(), flush=True)
