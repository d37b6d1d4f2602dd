# Echoes each line, for `both` through a second thread.
import concurrent.futures
import sys

pool = concurrent.futures.ThreadPoolExecutor(1)
for line in sys.stdin:
    print(pool.submit(str.strip, line).result() if line == "both\n" else line.strip(), flush=True)
