"""Workloads for bench:deputy. `work.py NAME SCALE` waits for the end of its input, and prints one figure."""
import os, socket, sys, time

BLOCK = 1 << 16


def seconds_for(count, step):
    """Returns the mean time of a step."""
    count = max(1, int(count * float(sys.argv[2])))
    print("ready", flush=True)
    sys.stdin.read()
    began = time.perf_counter()
    for _ in range(count):
        step()
    return (time.perf_counter() - began) / count


def with_peer(serve):
    """Returns a TCP connection to a child that stays at home."""
    listener = socket.create_server(("127.0.0.1", 0))
    if os.fork() == 0:
        peer = listener.accept()[0]
        try:
            while serve(peer):
                pass
        finally:
            os._exit(0)
    return socket.create_connection(listener.getsockname())


def compute():
    return 1e3 * seconds_for(100, lambda: sum(range(1_000_000)))


def call():
    return 1e6 * seconds_for(10_000, os.getppid)


def round_trip():
    connection = with_peer(lambda peer: peer.send(peer.recv(1)))
    return 1e6 * seconds_for(5_000, lambda: (connection.send(b"x"), connection.recv(1)))


def write():
    connection, buffer, data = with_peer(lambda peer: peer.recv(BLOCK)), bytearray(BLOCK), os.urandom(2 * BLOCK)
    offsets = iter(range(1 << 30))

    def step():
        offset = next(offsets) % BLOCK
        buffer[:] = memoryview(data)[offset : offset + BLOCK]
        connection.sendall(buffer)

    return BLOCK / 1e6 / seconds_for(2_000, step)


def read():
    data = os.urandom(BLOCK + 1)  # no two blocks are equal
    connection, buffer = with_peer(lambda peer: peer.sendall(data) is None), bytearray(BLOCK)
    return BLOCK / 1e6 / seconds_for(2_000, lambda: connection.recv_into(buffer, BLOCK, socket.MSG_WAITALL))


print(globals()[sys.argv[1]]())
