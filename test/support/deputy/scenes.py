"""Self-checking programs for the deputy's tests. `scenes.py NAME` repeats that scene until its input ends."""
import ctypes, fcntl, hashlib, mmap, os, resource, select, signal, socket, sqlite3, struct, sys, tempfile, threading, time

libc = ctypes.CDLL(None, use_errno=True)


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


def identity():
    def look():
        link = os.readlink("/proc/self")
        return os.getpid(), os.getppid(), threading.get_native_id(), os.getuid(), link, os.listdir("/proc/self/fd")

    first = look()
    for _ in rounds():
        assert look() == first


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


def crash():
    for _ in rounds():
        pass
    ctypes.string_at(8)


globals()[sys.argv[1]]()
print("right")
