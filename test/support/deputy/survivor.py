"""`survivor.py KIND` writes values to a file until its input ends, and then checks that it remembers each, once."""
import ctypes, hashlib, mmap, os, select, signal, sys, tempfile, threading, time

MEGABYTE = 1 << 20
RDRAND = b"\x48\x0f\xc7\xf0\xc3"  # rdrand %rax; ret
NOPS = b"\x90" * 200
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p


def in_background(work):
    threading.Thread(target=work, daemon=True).start()


def local_answers():
    return lambda: (time.time(), time.monotonic(), libc.time(None), os.urandom(11))


def parked_thread():
    in_background(threading.Event().wait)
    return time.time


def blocked_thread():
    in_background(lambda: os.read(os.pipe()[0], 1))
    return time.time


def much_memory():
    area = ctypes.create_string_buffer(40 * MEGABYTE)

    def refill():
        value = area[-1][0]
        assert area[0][0] == value
        ctypes.memset(area, value + 1, len(area))
        return value

    return refill


def busy_threads():
    digests = [b""]

    def work():
        while True:
            digests[0] = hashlib.sha256(digests[0] * 20_000).digest()

    in_background(work)
    return lambda: digests[0]


def costly_threads():
    area = ctypes.create_string_buffer(12 * MEGABYTE)
    value = busy_threads()
    return lambda: ctypes.memset(area, 1, len(area)) and value()


def timer_signals():
    ticks = []
    signal.signal(signal.SIGALRM, lambda *_: ticks.append(None))

    def count_until_signal():
        count = 0
        ticks.clear()
        signal.setitimer(signal.ITIMER_REAL, 0.05)
        while not ticks:
            count += 1
        return count

    return count_until_signal


def many_clocks():
    return lambda: max(time.monotonic() for _ in range(140_000))


def stream():
    source = os.memfd_create("source")
    os.write(source, os.urandom(2 * MEGABYTE))
    return lambda: hashlib.md5(os.pread(source, MEGABYTE, time.time_ns() % MEGABYTE)).digest()


def mapped_function(instructions):
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(instructions)
        code = libc.mmap(None, 4096, mmap.PROT_READ | mmap.PROT_EXEC, mmap.MAP_PRIVATE, os.open(file.name, 0), 0)
    return ctypes.CFUNCTYPE(ctypes.c_long)(code)


def rdrand_in_file():
    return mapped_function(NOPS + RDRAND)


def rdrand_by_chance():
    return mapped_function(NOPS + b"\xb8\x0f\xc7\xf0\x01\xc3")  # mov $0x1f0c70f, %eax; ret


def core_number():
    return mapped_function(b"\x53\xb8\1\0\0\0\x0f\xa2\x89\xd8\x5b\xc3")  # returns %ebx of cpuid(1)


def x87_environment():
    libm, environment = ctypes.CDLL("libm.so.6"), ctypes.create_string_buffer(32)
    libm.sqrtl.restype = ctypes.c_longdouble

    def store_after_computing():
        libm.sqrtl(ctypes.c_longdouble(2))
        sum(range(100_000))
        libm.fegetenv(environment)
        return environment.raw

    return store_after_computing


def rdrand_generated():
    protection = mmap.PROT_READ | mmap.PROT_WRITE | mmap.PROT_EXEC
    code = libc.mmap(None, 4096, protection, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS, -1, 0)
    return ctypes.CFUNCTYPE(ctypes.c_long)(ctypes.memmove(code, RDRAND, len(RDRAND)))


next_value, written = globals()[sys.argv[1]](), []
with tempfile.TemporaryFile(buffering=0) as log:
    sum(range(1_000_000))  # lets the other threads reach their calls
    print("ready", flush=True)
    while not select.select([0], [], [], 0)[0]:
        sum(range(200_000))
        written.append(repr(next_value()).encode())
        log.write(written[-1])
    log.seek(0)
    assert log.read() == b"".join(written)
print("right", flush=True)
os._exit(0)
