"""Self-checking programs for the deputy's tests. `scenes.py NAME` repeats that scene until its input ends."""
import ctypes, errno, fcntl, hashlib, mmap, os, random, resource, select, signal, socket, sqlite3, struct, sys
import subprocess, tempfile, threading, time

libc = ctypes.CDLL(None, use_errno=True)
libc.syscall.restype = ctypes.c_long
MMAP, MPROTECT, MUNMAP, MREMAP, MADVISE = 9, 10, 11, 25, 28
PAGE, READ_WRITE, ANONYMOUS, MAP_FIXED, MREMAP_MAYMOVE = 4096, 3, 0x22, 0x10, 1
FUTEX, WAIT_PRIVATE, WAKE_PRIVATE = 202, 128, 129
UNUSED_ADDRESS, GADGET_PAGE = 1 << 44, 0x6FFA00000000


def call(*numbers):
    """Returns the result of a system call, or its negated error."""
    result = libc.syscall(*map(ctypes.c_long, numbers))
    return -ctypes.get_errno() if result == -1 else result


def rounds():
    """Computes between the rounds, and announces that the scene is ready to be moved."""
    print("ready", flush=True)
    count = 0
    while not select.select([0], [], [], 0)[0]:
        sum(range(100_000))
        count += 1
        yield count


def echo_child():
    listener = socket.create_server(("127.0.0.1", 0))
    if os.fork() == 0:
        peer = listener.accept()[0]
        while data := peer.recv(1 << 16):
            peer.sendall(data)
        os._exit(0)
    return socket.create_connection(listener.getsockname())


def sockets():
    with echo_child() as connection:
        for count in rounds():
            data = hashlib.sha256(b"%d" % count).digest() * (count % 2000 + 1)
            connection.sendall(data)
            assert connection.recv(len(data), socket.MSG_WAITALL) == data


def datagrams():
    """MSG_WAITALL does not join datagrams, so these short reads are complete."""
    ours, theirs = socket.socketpair(type=socket.SOCK_DGRAM)
    for _ in rounds():
        for _ in range(50):
            theirs.send(b"short")
            assert ours.recv(100, socket.MSG_WAITALL) == b"short"


def identity():
    def look():
        link = os.readlink("/proc/self")
        return os.getpid(), os.getppid(), threading.get_native_id(), os.getuid(), link, os.listdir("/proc/self/fd")

    first, cpu = look(), max(os.sched_getaffinity(0))
    os.sched_setaffinity(0, [cpu])
    for _ in rounds():
        assert look() == first and libc.sched_getcpu() == cpu


def shared_memory():
    file = tempfile.TemporaryFile(buffering=0)
    file.write(bytes(16))
    memory = mmap.mmap(file.fileno(), 16)

    def add(offset):
        struct.pack_into("q", memory, offset, struct.unpack_from("q", memory, offset)[0] + 1)

    def add_locked(*offsets):
        fcntl.lockf(file, fcntl.LOCK_EX)
        for offset in offsets:
            add(offset)
        fcntl.lockf(file, fcntl.LOCK_UN)

    child = os.fork()
    while child == 0:
        add_locked(0, 8)
        if select.select([0], [], [], 0.002)[0]:
            os._exit(0)
    for count in rounds():
        add_locked(0)
    os.waitpid(child, 0)
    total, theirs = struct.unpack("qq", memory)
    assert total == theirs + count


def signals():
    seen = []
    signal.signal(signal.SIGUSR1, lambda *_: seen.append("now"))
    signal.signal(signal.SIGALRM, lambda *_: seen.append("later"))
    for _ in rounds():
        os.kill(os.getpid(), signal.SIGUSR1)
        assert seen == ["now"]
        signal.setitimer(signal.ITIMER_REAL, 0.02)
        while len(seen) < 2:  # makes no system call
            pass
        seen.clear()


def clocks():
    read = [time.time, time.monotonic, time.process_time, time.thread_time, lambda: sum(os.times()[:2])]
    read += [lambda: sum(resource.getrusage(resource.RUSAGE_SELF)[:2]), lambda: time.clock_gettime(time.CLOCK_BOOTTIME)]
    last = [clock() for clock in read]
    for _ in rounds():
        began = time.process_time()
        while time.process_time() < began + 0.005:
            sum(range(20_000))
        now = [clock() for clock in read]
        assert all(new >= old - 1e-6 for new, old in zip(now, last)), (now, last)
        last = now


def vdso():
    """Reads the vDSO's symbols, and calls a function that the deputy does not know."""
    resolution = time.clock_getres(time.CLOCK_MONOTONIC)
    library, now = ctypes.CDLL("linux-vdso.so.1"), (ctypes.c_long * 2)()
    for _ in rounds():
        assert library["__vdso_clock_gettime"](time.CLOCK_REALTIME, now) == 0 and 0 <= time.time() - now[0] < 60
        assert library["__vdso_clock_gettime"](1000, now) == -errno.EINVAL
        assert time.clock_getres(time.CLOCK_MONOTONIC) == resolution


def absent_futexes():
    """Uses a private futex in shared memory, and a timeout in a file that the copy has not loaded."""
    shared, word = mmap.mmap(-1, PAGE), ctypes.c_int(0)
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(struct.pack("qq", 0, 1000))
        timeout = call(MMAP, 0, PAGE, mmap.PROT_READ, mmap.MAP_PRIVATE, os.open(file.name, os.O_RDONLY), 0)
    for _ in rounds():
        pass
    first = ctypes.addressof(ctypes.c_int.from_buffer(shared))
    for address in (first, first + PAGE - 4):
        assert call(FUTEX, address, WAIT_PRIVATE, 1, 0) == -errno.EAGAIN
    assert call(FUTEX, ctypes.addressof(word), WAIT_PRIVATE, 0, timeout) == -errno.ETIMEDOUT


def calls_without_stops():
    """Makes 60,000 calls for each line of its input."""
    word = ctypes.c_int(0)
    print("ready", flush=True)
    for _ in sys.stdin:
        for _ in range(20_000):
            assert call(FUTEX, ctypes.addressof(word), WAKE_PRIVATE, 1, 0) == 0
            assert call(FUTEX, ctypes.addressof(word), WAIT_PRIVATE, 1, 0) == -errno.EAGAIN
            time.monotonic()
        print("called", flush=True)


def gadget():
    """Jumps to the instruction by which the tracer makes system calls in the copy."""
    code = mmap.mmap(-1, PAGE, mmap.MAP_PRIVATE, READ_WRITE | mmap.PROT_EXEC)
    code.write(b"\x89\xf8\xff\xe6")  # mov %edi, %eax; jmp *%rsi
    jump = ctypes.CFUNCTYPE(None, ctypes.c_long, ctypes.c_long)(ctypes.addressof(ctypes.c_int.from_buffer(code)))
    for _ in rounds():
        pass
    jump(MMAP, GADGET_PAGE)


def cpu_timer():
    fired = []
    signal.signal(signal.SIGPROF, lambda *_: fired.append(True))
    signal.setitimer(signal.ITIMER_PROF, 1.5)
    for _ in rounds():
        pass
    while not fired:
        sum(range(100_000))


def memory():
    kept = bytearray()
    locked = ctypes.create_string_buffer(b"locked", 8192)
    assert libc.mlock(locked, 8192) == 0
    for count in rounds():
        kept += bytes([count % 256]) * 50_000  # brk, mmap and mremap
        assert kept[-50_000:].count(count % 256) == 50_000 and kept.count(0, 0, 50_000) in (0, 50_000)
        if len(kept) > 2_000_000:
            kept = bytearray()
        with mmap.mmap(-1, 1 << 16, flags=mmap.MAP_PRIVATE) as area, open("/dev/urandom", "rb", 0) as random:
            assert random.readinto(area) == len(area) and area[-4096:] != bytes(4096)
            area.madvise(mmap.MADV_DONTNEED)
            assert area[:] == bytes(len(area))
    assert locked.value == b"locked"


def remap_randomly(base, is_over):
    """Changes eight pages, and compares what the program and its kernel see with a model."""
    choose, model = random.Random(base).randrange, {}
    reader, writer = os.pipe()
    while not is_over():
        page, action = base + choose(8) * PAGE, choose(6)
        if page not in model:
            assert call(MPROTECT, page, PAGE, READ_WRITE) == -errno.ENOMEM
            assert call(MMAP, page, PAGE, 0, ANONYMOUS, -1, 0) == page and call(MPROTECT, page, PAGE, READ_WRITE) == 0
            model[page] = bytes(8)
        view = (ctypes.c_char * 8).from_address(page)
        assert view.raw == model[page]
        if action == 0:
            assert call(MUNMAP, page, PAGE) == 0 and libc.write(writer, view, 8) == -1
            del model[page]
        elif action == 1:
            assert call(MADVISE, page, PAGE, mmap.MADV_DONTNEED) == 0
            model[page] = bytes(8)
        elif action == 2:
            assert call(MMAP, page, PAGE, READ_WRITE, ANONYMOUS | MAP_FIXED, -1, 0) == page
            model[page] = bytes(8)
        elif action == 3:
            os.write(writer, view)
            assert os.read(reader, 8) == model[page]
        else:
            model[page] = os.urandom(8)
            os.write(writer, model[page])
            os.readv(reader, [view])


def mappings():
    is_over = threading.Event()
    bases = [UNUSED_ADDRESS, UNUSED_ADDRESS + 8 * PAGE]
    workers = [threading.Thread(target=remap_randomly, args=(base, is_over.is_set)) for base in bases]
    for worker in workers:
        worker.start()
    for _ in rounds():
        pass
    is_over.set()
    for worker in workers:
        worker.join()


def allocations():
    """Makes 2,000 memory calls once its input ends."""
    for _ in rounds():
        pass
    for _ in range(1000):
        address = call(MMAP, 0, 64 * PAGE, READ_WRITE, ANONYMOUS, -1, 0)
        assert ctypes.string_at(address, 1) == b"\0"
        ctypes.memset(address, 1, 1)
        assert call(MUNMAP, address, 64 * PAGE) == 0


def memory_limit():
    resource.setrlimit(resource.RLIMIT_AS, (256 << 20, 256 << 20))
    size = 50 << 20
    for _ in rounds():
        results = [call(MMAP, UNUSED_ADDRESS + index * size, size, 0, ANONYMOUS, -1, 0) for index in range(8)]
        assert results[-1] == -errno.ENOMEM
        for address in results:
            assert address < 0 or call(MUNMAP, address, size) == 0


def joined_mappings():
    """Linux joins neighbouring mappings only if at most one has been touched, which differs between the two sides."""
    for _ in rounds():
        for index in (0, 2, 1):
            ctypes.memset(call(MMAP, UNUSED_ADDRESS + index * PAGE, PAGE, READ_WRITE, ANONYMOUS, -1, 0), index + 1, 1)
        assert call(MMAP, UNUSED_ADDRESS + 4 * PAGE, PAGE, 0, ANONYMOUS | MAP_FIXED, -1, 0) > 0
        moved = call(MREMAP, UNUSED_ADDRESS, 3 * PAGE, 5 * PAGE, MREMAP_MAYMOVE)
        assert moved == -errno.EFAULT or ctypes.string_at(moved, 5 * PAGE)[::PAGE] == bytes([1, 2, 3, 0, 0])
        assert (call(MUNMAP, UNUSED_ADDRESS, 3 * PAGE) if moved < 0 else call(MUNMAP, moved, 5 * PAGE)) == 0


def blocked_transfer():
    """Sends more than a socket holds. The peer reads once the input ends."""
    parts = [os.urandom(size) for size in (1, 700_000, 0, 300_000)]
    data = b"".join(parts)
    ours, theirs = socket.socketpair()
    if os.fork() == 0:
        ours.close()
        select.select([theirs], [], [])
        print("blocked", flush=True)
        sys.stdin.read()
        os._exit(theirs.makefile("rb").read() != data)
    file = tempfile.TemporaryFile(buffering=0)
    file.write(data)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    print("ready", flush=True)
    signal.sigwait([signal.SIGUSR1])
    sent = {
        "write": lambda: os.write(ours.fileno(), data),
        "writev": lambda: os.writev(ours.fileno(), parts),
        "sendmsg": lambda: ours.sendmsg(parts),
        "sendfile": lambda: os.sendfile(ours.fileno(), file.fileno(), 0, len(data)),
    }[sys.argv[2]]()
    ours.close()
    assert (sent, os.wait()[1]) == (len(data), 0)


def mapped_file():
    """Changes a file that it has mapped privately."""
    with tempfile.NamedTemporaryFile(buffering=0, delete=False) as file:
        file.write(b"old")
    reader = os.open(file.name, os.O_RDONLY)
    view = mmap.mmap(reader, 3, access=mmap.ACCESS_COPY)
    if sys.argv[2] == "before":
        writer = os.open(file.name, os.O_WRONLY)
    for _ in rounds():
        pass
    assert view[:] == b"old"
    if sys.argv[2] == "after":
        writer = os.open(file.name, os.O_WRONLY)
    os.write(writer, b"new")
    os.unlink(file.name)
    assert view[:] == b"new"


def blocked_trap():
    shared = mmap.mmap(-1, 1)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTRAP])
    os.kill(os.getpid(), signal.SIGTRAP)
    for _ in rounds():
        shared[0] = 1
    assert signal.sigpending() == {signal.SIGTRAP}


def threads():
    failures, is_over = [], threading.Event()

    def work(seed, reader, writer):
        while not is_over.wait(0.001):
            seed = hashlib.sha256(seed * 1000).digest()
            os.write(writer, seed * 100)
            if os.read(reader, 3200) != seed * 100:
                failures.append(seed)

    workers = [threading.Thread(target=work, args=(b"%d" % index, *os.pipe())) for index in range(3)]
    for worker in workers:
        worker.start()
    for _ in rounds():
        pass
    is_over.set()
    for worker in workers:
        worker.join()
    assert not failures


def timeouts():
    """The C library waits for a lock until a time of the monotonic clock."""
    lock = threading.Lock()
    lock.acquire()
    for _ in rounds():
        began = time.monotonic()
        assert not lock.acquire(timeout=0.01)
        assert time.monotonic() >= began + 0.0099


def database():
    with tempfile.TemporaryDirectory() as directory:
        db = sqlite3.connect(f"{directory}/db", isolation_level=None)
        db.executescript("pragma journal_mode = wal; pragma synchronous = off; create table numbers (n)")
        for count in rounds():
            db.execute("insert into numbers values (?)", (count,))
        assert db.execute("select count(*), max(n) from numbers").fetchone() == (count, count)
        assert db.execute("pragma integrity_check").fetchone() == ("ok",)


def steps():
    """Writes each step once, with much computing in between."""
    with tempfile.TemporaryFile(buffering=0) as file:
        for count in rounds():
            sum(range(2_000_000))
            file.write(b"%d\n" % count)
        file.seek(0)
        assert file.read().split() == [b"%d" % step for step in range(1, count + 1)]


def set_user_id():
    """Runs a set-user-ID copy of id(1) after its stays."""
    for _ in rounds():
        pass
    print(subprocess.check_output([sys.argv[2], "-u"], text=True), end="")


def undumpable():
    call(157, 4, 0)  # prctl(PR_SET_DUMPABLE)
    for _ in rounds():
        pass


def loop():
    heap = b"x" * 30_000_000
    print("ready", flush=True)
    while heap:
        pass


def crash():
    for _ in rounds():
        pass
    ctypes.string_at(8)


globals()[sys.argv[1]]()
print("right")
