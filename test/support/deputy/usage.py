"""`usage.py` obeys the lines of its input, and answers each with a line. Only `read` looks at its own usage."""
import os, resource, sys, time


def compute():
    """Computes until it is made nicer, without reading a clock."""
    before = os.getpriority(os.PRIO_PROCESS, 0)
    while os.getpriority(os.PRIO_PROCESS, 0) == before:
        sum(range(100_000))


def call():
    """Makes system calls until it is no longer traced."""
    while "TracerPid:\t0\n" not in open("/proc/self/status").read():
        pass


def grow():
    return len(b"x" * 100_000_000)


def read():
    usage = resource.getrusage(resource.RUSAGE_SELF)
    seconds = [time.process_time(), time.thread_time(), sum(usage[:2]), sum(os.times()[:2])]
    return [usage.ru_maxrss * 1024] + [1000 * each for each in seconds]


print("ready", flush=True)
for line in sys.stdin:
    print(globals()[line.strip()](), flush=True)
