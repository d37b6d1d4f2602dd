# Repeats a computation and checks its result, until /run/enough exists. The nodes have only Python's built-in modules.
import math
import posix


def result():
    return sum(math.sin(n) * len(str(n)) for n in range(50000))


first = result()
while not posix.access("/run/enough", 0):
    assert result() == first
print("right")
