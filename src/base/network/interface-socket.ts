// Makes a UDP socket that is bound to one interface (SO_BINDTODEVICE, socket(7)), which node:dgram cannot.
import { closeSync } from 'node:fs';
import { endianness } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { type Ipv4, ipv4Number } from '../addresses.ts';
import { koffi } from '../installed/koffi.ts';

// From sys/socket.h. They are the same on all architectures of koffi.
const AF_INET = 2;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0x8_0000;
const SOL_SOCKET = 1;
const SO_REUSEADDR = 2;
const SO_BINDTODEVICE = 25;
const SO_RCVBUFFORCE = 33;

/** Returns the descriptor of the bound socket. Throws system errors, or `FarmError` `program.native`. */
export function bindToInterface(name: string, address: Ipv4, port: number, receiveBufferBytes?: number): number {
  const native = koffi();
  const libc = native.load(null);
  const socket = libc.func('int socket(int domain, int type, int protocol)');
  const setsockopt = libc.func('int setsockopt(int fd, int level, int name, const void *value, uint32_t length)');
  const bind = libc.func('int bind(int fd, const void *address, uint32_t length)');
  const checked = (syscall: string, result: number): number => {
    if (result >= 0) return result;
    const code = getSystemErrorName(-native.errno());
    throw Object.assign(new Error(`${code}, ${syscall}`), { code, syscall });
  };
  const fd = checked('socket', socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const setOption = (option: number, value: ArrayBufferView): number =>
    setsockopt(fd, SOL_SOCKET, option, value, value.byteLength);
  try {
    checked('setsockopt', setOption(SO_BINDTODEVICE, Buffer.from(`${name}\0`)));
    const place = socketAddress(address, port);
    checked('bind', bind(fd, place, place.length));
    // This lets a server of another interface start later. Before bind(2), it would hide one on this interface.
    checked('setsockopt', setOption(SO_REUSEADDR, Int32Array.of(1)));
    // Without CAP_NET_ADMIN this fails, and the caller sets the size that net.core.rmem_max allows.
    if (receiveBufferBytes !== undefined) setOption(SO_RCVBUFFORCE, Int32Array.of(receiveBufferBytes));
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

/** Returns a struct sockaddr_in (ip(7)). */
function socketAddress(address: Ipv4, port: number): Buffer {
  const bytes = Buffer.alloc(16);
  bytes[`writeUInt16${endianness()}`](AF_INET, 0);
  bytes.writeUInt16BE(port, 2);
  bytes.writeUInt32BE(ipv4Number(address), 4);
  return bytes;
}
