// Tests the parsers for CRIU logs, statistics and images, cgroup files and /proc/PID/stat.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  isForegroundStopped,
  isInForeground,
  parseMemory,
  parseProcessStat,
  signalTargets,
} from '../../../../../src/agent/jobs/proc/processes.ts';
import { parseCgroupEvents } from '../../../../../src/agent/jobs/self-contained/criu/cgroup.ts';
import {
  criuError,
  findRootError,
  parseDumpStatistics,
} from '../../../../../src/agent/jobs/self-contained/criu/criu-log.ts';
import { packImages, unpackImages } from '../../../../../src/agent/jobs/self-contained/criu/images.ts';
import { WireError } from '../../../../../src/base/errors.ts';

/** A verbatim CRIU 4.1.1 log. */
const logOfSocket = `(00.046966) Error (criu/util.c:1533): rlimit: Can't setup RLIMIT_NOFILE for self: Operation not permitted
(00.070208) Error (criu/sk-inet.c:191): inet: Connected TCP socket, consider using --tcp-established option.
(00.070298) Error (criu/cr-dump.c:1570): Dump files (pid: 33) failed with -1
(00.070296) Error (criu/cr-dump.c:2111): Dumping FAILED.
`;

describe("criu's report", () => {
  it('of a socket option that a newer kernel refuses names the remedy', () => {
    const log = "(00.1) Error (criu/sockets.c:630): sockets: Can't get 1:16 opt: Operation not supported\n";
    expect(criuError('job.immovable', 'saved', log).hint).toContain('CRIU 4.2');
  });

  it('has one line that gives the reason', () => {
    expect(findRootError(logOfSocket)).toBe('inet: Connected TCP socket, consider using --tcp-established option.');
    expect(findRootError('(00.016616) Error (criu/protobuf.c:72): Unexpected EOF on (empty-image)\n')).toBe(
      'Unexpected EOF on (empty-image)',
    );
    expect(findRootError('(00.1)      7: Error (criu/files-reg.c:2230): File root/x has bad size 3 (expect 5)\n')).toBe(
      'File root/x has bad size 3 (expect 5)',
    );
    expect(findRootError('Warn  (criu/kerndat.c:1): nothing\n')).toBeUndefined();
  });

  it('becomes a message with a hint', () => {
    const error = criuError('job.immovable', 'moved', logOfSocket);
    expect(error).toMatchObject({ code: 'job.immovable', hint: 'close the connection, or start it with mosrun -h' });
    expect(error.message).toMatch(/^the job cannot be moved: it has a TCP connection \(inet: Connected/);
    expect(criuError('job.unrestorable', 'restored', '').message).toBe(
      'the job cannot be restored: criu refuses (criu gave no reason)',
    );
  });

  it('has the number of pages that were written', async () => {
    // The statistics of a pre-dump of 75 pages: magics, length, StatsEntry { dump { 1: 1200, 2: 5400, 7: 75 } }.
    const image = Buffer.from('4059105506330957' + '0a000000' + '0a0808b00910982a384b', 'hex');
    expect(parseDumpStatistics(image)).toEqual({ frozenTime: 5400, pagesWritten: 75 });
    expect(parseDumpStatistics(Buffer.alloc(0))).toEqual({ frozenTime: 0, pagesWritten: 0 });
    await fc.assert(
      fc.property(
        fc.uint8Array({ maxLength: 64 }),
        (bytes) => parseDumpStatistics(Buffer.from(bytes)).pagesWritten >= 0,
      ),
      { numRuns: 300 },
    );
  });
});

describe('images in one buffer', () => {
  const names = fc.stringMatching(/^[a-z0-9_][a-z0-9._-]{0,20}$/);

  it('survive packing and unpacking', async () => {
    await fc.assert(
      fc.property(
        fc.array(
          fc.record({ name: names, content: fc.uint8Array({ maxLength: 50 }).map((bytes) => Buffer.from(bytes)) }),
          { maxLength: 8 },
        ),
        (files) => {
          expect(unpackImages(packImages(files))).toEqual(files);
        },
      ),
      { numRuns: 200 },
    );
  });

  it('are refused if bytes are missing or left over, or if a name leads to another directory', async () => {
    const packed = packImages([{ name: 'core-1.img', content: Buffer.from('abc') }]);
    expect(() => unpackImages(packed.subarray(0, -1))).toThrow(WireError);
    expect(() => unpackImages(Buffer.concat([packed, Buffer.from([0])]))).toThrow(/follow the last file/);
    for (const name of ['../core-1.img', 'a/b', '', '.hidden'])
      expect(() => unpackImages(packImages([{ name, content: Buffer.alloc(0) }])), name).toThrow(
        /not a valid image name/,
      );
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
        try {
          unpackImages(Buffer.from(bytes));
        } catch (error) {
          expect(error).toBeInstanceOf(WireError);
        }
      }),
      { numRuns: 300 },
    );
  });
});

describe('a cgroup', () => {
  it('reports whether it has processes, and whether they are frozen', () => {
    expect(parseCgroupEvents('populated 1\nfrozen 0\n')).toEqual({ populated: true, frozen: false });
    expect(parseCgroupEvents('populated 0\nfrozen 1\n')).toEqual({ populated: false, frozen: true });
    expect(parseCgroupEvents('')).toEqual({ populated: false, frozen: false });
  });
});

describe('the processes of a job', () => {
  const stat = (pid: number, parent: number, group: number, session: number, foreground = -1, start = pid) =>
    parseProcessStat(
      `${pid} (a b) c) S ${parent} ${group} ${session} 0 ${foreground} 4194304 ${Array(12).fill(0).join(' ')} ${start} 0`,
    );

  it('are read correctly even if a name contains parentheses and blanks', () => {
    expect(stat(120, 110, 120, 110)).toMatchObject({
      pid: 120,
      state: 'S',
      parent: 110,
      group: 120,
      session: 110,
      foreground: -1,
      start: 120,
    });
  });

  it('migrate with the memory that is not file-backed', () => {
    expect(
      parseMemory('VmRSS:\t 9000 kB\nRssAnon:\t 100 kB\nRssFile:\t 8000 kB\nRssShmem:\t 20 kB\nVmSwap:\t 3 kB\n'),
    ).toBe(123 * 1024);
    expect(parseMemory('')).toBe(0); // a zombie has no memory
  });

  const plain = [stat(100, 1, 100, 100), stat(110, 100, 110, 100), stat(111, 110, 110, 100), stat(112, 100, 110, 100)];
  // The processes in a terminal: the copier, the leader of the session, a shell, and the shell's program in the
  // foreground.
  const leader = [stat(100, 1, 100, 100), stat(110, 100, 110, 100), stat(115, 110, 115, 115, 130)];
  const inTerminal = [...leader, stat(120, 115, 120, 115, 130), stat(130, 120, 130, 115, 130)];
  it.each([
    ['SIGINT if they are in the group of the program', 'SIGINT', plain, false, [-110]],
    ['SIGTERM if they are in the group of the program', 'SIGTERM', plain, false, [-110]],
    ['no SIGUSR1 if they have a group of their own', 'SIGUSR1', [...plain, stat(113, 110, 113, 100)], false, [-110]],
    ['SIGHUP if they are in the group of the program', 'SIGHUP', plain, false, [-110]],
    ['SIGHUP, all but the first, if their terminal is gone', 'SIGHUP', inTerminal, true, [110, 115, 120, 130]],
    ['SIGCONT if they are in the group of the program in a terminal', 'SIGCONT', inTerminal, true, [-120]],
    [
      'any signal if they are left after the end of the program',
      'SIGTERM',
      [stat(100, 1, 100, 100), stat(111, 100, 110, 100)],
      false,
      [111],
    ],
    ['SIGINT if they are in the foreground of a terminal', 'SIGINT', inTerminal, true, [-130]],
    ['SIGTERM if they are in the group of the program in a terminal', 'SIGTERM', inTerminal, true, [-120]],
    ['no signal if there is only the first process', 'SIGTERM', [stat(100, 1, 100, 100)], false, []],
  ] as const)('receive %s', (_words, signal, processes, terminal, expected) => {
    expect(signalTargets(signal, processes, 100, terminal)).toEqual(expected);
  });
});

describe('the foreground of a terminal', () => {
  const stat = (state: string, group: number, front: number) =>
    parseProcessStat(`5 (x) ${state} 1 ${group} 1 34816 ${front} 0`);
  it.each([
    ['is stopped if all its processes are stopped', [stat('S', 1, 2), stat('T', 2, 2)], true],
    ['is not stopped if one of its processes runs', [stat('T', 2, 2), stat('S', 2, 2)], false],
    ['is not stopped if a shell has taken the terminal back', [stat('S', 1, 1), stat('T', 2, 1)], false],
    ['is not stopped if there are no processes', [], false],
  ])('%s', (_name, stats, stopped) => expect(isForegroundStopped(stats)).toBe(stopped));

  it('is the process group that owns the terminal', () => {
    expect(isInForeground(stat('S', 3, 3))).toBe(true);
    expect(isInForeground(stat('S', 3, 4))).toBe(false);
  });
});
