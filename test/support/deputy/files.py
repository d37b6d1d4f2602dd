"""Runs Python statements for the tests of delegated files. Each line of input gets one line: its value or its error."""
import errno, fcntl, hashlib, mmap, os, resource, signal, sys

# Only the tests' statements use these.
MODULES = fcntl, mmap, resource, signal

BLOCK = 1 << 16


def digest(descriptor, blocks):
    """Reads this many blocks, or up to the end."""
    hashed = hashlib.md5()
    for _ in range(blocks):
        hashed.update(os.read(descriptor, BLOCK))
    return hashed.hexdigest()


def fill(descriptor, blocks, byte):
    """Returns the bytes written."""
    return sum(os.write(descriptor, byte * BLOCK) for _ in range(blocks))


def position(descriptor):
    return os.lseek(descriptor, 0, os.SEEK_CUR)


print("ready", flush=True)
for line in sys.stdin:
    try:
        print(eval(line), flush=True)
    except OSError as error:
        print(errno.errorcode[error.errno], flush=True)
