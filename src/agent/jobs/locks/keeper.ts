// The keeper, a process that holds the locks of jobs that are away from this home, and the agent's connection to it.
// Node.js cannot lock files, and the locks have to outlive the agent. flock(2), fcntl(2) on open file description locks, pidfd_getfd(2).

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { FarmError, systemCode } from '../../../base/errors.ts';

/**
 * Takes orders as lines, and answers each with a line: `ok`, `busy`, `stale` or `failed`, and more words. Never waits for a lock. Ends when it has neither an
 * agent nor a file. Arguments: the socket, the cgroup, and the value of O_NOFOLLOW, which differs between processors.
 *
 * A program or script that is locked as a whole is not opened for writing, for nobody could run it meanwhile. On such a file, and on one that may not be
 * written, an exclusive flock and a shared lock of fcntl stand for an exclusive lock of the whole file.
 */
const keeperScript = /* perl */ String.raw`use Socket;
my ($place, $cgroup) = @ARGV;
my $no_link = $ARGV[2] + 0;
$0 = "farm-locks";
$SIG{PIPE} = "IGNORE";
my ($read_write, $no_wait, $path_only) = (2, 04000, 010000000);
my %flock_of = (shared => 1, exclusive => 2, none => 8);
my %fcntl_of = (shared => 0, exclusive => 1, none => 2);
my ($test, $set, $layout) = (36, 37, "s s x![l!] q q i x![l!]");
my %files;
sub identity { join ":", (stat shift)[0, 1] }
sub outcome { $_[0] ? "ok" : $! == 11 || $! == 13 ? "busy" : "failed $!" }
sub ranged { my $lock = pack($layout, $fcntl_of{$_[2]}, 0, @_[3, 4], 0); fcntl($_[0], $_[1], $lock) && $lock }
my %orders = (
  list => sub { join " ", "ok", keys %files },
  close => sub { delete $files{$_[0]}; "ok" },
  open => sub {
    my ($name, $identity, $path, $extent) = @_;
    my ($found, $file);
    sysopen($found, pack("H*", $path), $path_only | $no_link) && -f $found && identity($found) eq $identity or return "stale";
    my $again = "/proc/self/fd/" . fileno $found;
    sysopen($file, $again, $no_wait) or return "failed $!";
    my $head = "";
    sysread($file, $head, 4) if $extent eq "whole" && (stat $file)[2] & 0111;
    if ($head !~ /^(?:#!|\x7fELF)/ && sysopen(my $written, $again, $read_write | $no_wait)) { $file = $written }
    $files{$name} = $file;
    "ok";
  },
  borrow => sub {
    my ($name, $identity, $pid, $fd) = @_;
    my ($process, $file, $facts);
    open($process, "<&=", syscall(434, $pid + 0, 0)) && open($file, "<&=", syscall(438, fileno $process, $fd + 0, 0)) or return "stale";
    identity($file) eq $identity && open($facts, "<", "/proc/self/fdinfo/" . fileno $file) && grep(/ FLOCK .* WRITE /, <$facts>) or return "stale";
    $files{$name} = $file;
    "ok";
  },
  whole => sub { outcome(flock $files{$_[0]}, $flock_of{$_[1]} | 4) },
  range => sub {
    my ($name, $kind, $start, $length) = @_;
    my $file = $files{$name};
    return "ok" if ranged($file, $set, $kind, $start, $length);
    outcome($! == 9 && !$start && !$length && ranged($file, $set, "shared", 0, 0) && flock $file, $flock_of{exclusive} | 4);
  },
  test => sub {
    my ($kind, undef, $start, $length) = unpack($layout, ranged($files{$_[0]}, $test, @_[1 .. 3]) || return "failed $!");
    $kind == $fcntl_of{none} ? "ok" : "busy $kind $start $length";
  },
);
if (open(my $group, ">", "$cgroup/cgroup.procs")) { syswrite $group, "0" }
unlink $place;
socket(my $listener, AF_UNIX, SOCK_STREAM, 0) or die "socket: $!\n";
bind($listener, pack_sockaddr_un($place)) && listen($listener, 1) or die "$place: $!\n";
syswrite STDOUT, "\n";
while (accept(my $agent, $listener)) {
  while (<$agent>) {
    last unless chomp;
    my ($order, @words) = split;
    syswrite $agent, $orders{$order}->(@words) . "\n";
  }
  last unless %files;
}`;

export type Kind = 'shared' | 'exclusive' | 'none';

/**
 * The orders of the keeper; each but `list` names an open file. `open` takes the file's identity, `DEVICE:INODE`, and its path in hex. `borrow` takes a
 * descriptor of a process, with the flock that is on it. `whole` is flock(2), `range` and `test` are fcntl(2), with offset and length.
 */
export type Order =
  | readonly ['list']
  | readonly ['close', string]
  | readonly ['open', string, string, string, 'whole' | 'part']
  | readonly ['borrow', string, string, number, number]
  | readonly ['whole', string, Kind]
  | readonly ['range' | 'test', string, Kind, bigint, bigint];

export interface Keeper {
  readonly isConnected: boolean;
  /** Returns the words of the answer; one order at a time. Throws `FarmError` `locks.keeper`, and it is unknown whether the order was carried out. */
  order(...order: Order): Promise<readonly string[]>;
  close(): void;
}

/** Connects to the keeper at the socket `place`, and starts one in `cgroup` if there is none. Throws `FarmError` `locks.keeper` and system errors. */
export async function reachKeeper(place: string, cgroup: string): Promise<Keeper> {
  const socket = await connected(place).catch(async (error: unknown) => {
    if (!['ENOENT', 'ECONNREFUSED'].includes(systemCode(error) ?? '')) throw error;
    await startKeeper(place, cgroup);
    return connected(place);
  });
  const reader = createInterface({ input: socket }).on('error', () => {}); // the order that waits gets the error
  const lines = reader[Symbol.asyncIterator]();
  socket.on('error', () => {}).on('close', () => reader.close());
  return {
    get isConnected() {
      return socket.writable;
    },
    async order(...order) {
      socket.write(`${order.join(' ')}\n`);
      const line = await lines.next();
      if (line.done === true) throw new FarmError('locks.keeper', 'the process that holds the locks of jobs has ended');
      return line.value.split(' ');
    },
    close: () => void socket.destroy(),
  };
}

async function connected(place: string): Promise<Socket> {
  const socket = connect(place);
  await once(socket, 'connect');
  return socket;
}

async function startKeeper(place: string, cgroup: string): Promise<void> {
  const child = spawn('perl', ['-e', keeperScript, '--', place, cgroup, String(constants.O_NOFOLLOW)], {
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
    cwd: '/',
  });
  const [said] = await Promise.race([once(child.stdout, 'data'), once(child.stderr, 'data'), once(child, 'close')]);
  child.stdout.destroy();
  child.stderr.destroy();
  child.unref();
  if (String(said) !== '\n') throw new FarmError('locks.keeper', `the process that holds the locks of jobs cannot be started: ${String(said).trim()}`);
}
