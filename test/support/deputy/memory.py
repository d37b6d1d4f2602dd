"""Runs Python expressions for the tests of mappings and buffers. Each line of input gets one line: its value."""
import ctypes, errno, hashlib, mmap, os, signal, sys, threading, time

PAGE, MEGABYTE = 1 << 12, 1 << 20
libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_long
libc.syscall.restype = libc.malloc.restype = ctypes.c_long
READ, WRITE, MPROTECT, BRK, FUTEX = 0, 1, 10, 12, 202
M_MMAP_MAX = -4


def call(number, *arguments):
    """Returns the result of a system call, or the name of its error."""
    result = libc.syscall(*map(ctypes.c_long, (number, *arguments)))
    return errno.errorcode[ctypes.get_errno()] if result < 0 else result


def mapped(path, flags=mmap.MAP_SHARED, protection=mmap.PROT_READ, size=None):
    """Returns a mapping that keeps no descriptor open."""
    writes = flags == mmap.MAP_SHARED and protection & mmap.PROT_WRITE
    with open(path, "r+b" if writes else "rb") as file:
        size = size or os.path.getsize(path)
        return (ctypes.c_ubyte * size).from_address(libc.mmap(None, size, protection, flags, file.fileno(), 0))


def address(area):
    return ctypes.addressof(ctypes.c_char.from_buffer(area))


def unmap(area):
    return libc.munmap(area, len(area))


def md5(area):
    return hashlib.md5(area).hexdigest()


def sample(area):
    """Reads few enough bytes for a trip each."""
    return sum(area[index] for index in range(200))


def store(area, index, value):
    area[index] = value


def filled(megabytes):
    area = mmap.mmap(-1, megabytes * MEGABYTE, mmap.MAP_PRIVATE)
    for _ in range(megabytes):
        area.write(os.urandom(MEGABYTE))
    return area


def filled_heap(megabytes):
    libc.mallopt(M_MMAP_MAX, 0)
    area = (ctypes.c_ubyte * (megabytes * MEGABYTE)).from_address(libc.malloc(megabytes * MEGABYTE))
    with open("/dev/urandom", "rb", buffering=0) as source:
        assert source.readinto(area) == len(area)
    return area


def heap_end():
    return call(BRK, 0)


def huge(megabytes):
    area = mmap.mmap(-1, megabytes * MEGABYTE, mmap.MAP_PRIVATE)
    area.madvise(mmap.MADV_HUGEPAGE)
    change(area)
    return area


def change(area):
    for offset in range(0, len(area), PAGE):
        area[offset] ^= 1


def compute_until_signal(number, area):
    """Changes all of `area`, says so, and then makes no system call until the signal's handler has run."""
    caught = []
    signal.signal(number, lambda *_: caught.append(number))
    change(area)
    print("computing", flush=True)
    while not caught:
        pass
    return "handled"


def start_idle_threads():
    for _ in range(8):
        threading.Thread(target=threading.Event().wait, daemon=True).start()


def wait_among_threads():
    """Waits for a lock until SIGINT. Python notices that only if the main thread gets it."""
    start_idle_threads()
    try:
        print("waiting", flush=True)
        threading.Event().wait()
    except KeyboardInterrupt:
        return "interrupted"


def repeat(action, seconds):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for _ in range(100):
            action()


def serve(lines, output):
    for line in lines:
        print(eval(line, globals()), file=output, flush=True)


workers = {}


def fork_worker():
    """Returns the pid of a child that evaluates what `ask` sends it."""
    questions, answers = os.pipe(), os.pipe()
    if (pid := os.fork()) == 0:
        os.close(questions[1])
        serve(open(questions[0]), open(answers[1], "w"))
        os._exit(0)
    workers[pid] = open(questions[1], "w"), open(answers[0])
    return ask(pid, "os.getpid()")


def ask(pid, line):
    print(line, file=workers[pid][0], flush=True)
    return workers[pid][1].readline().strip()


print("ready", flush=True)
serve(sys.stdin, sys.stdout)
