// Runs the quick tools inside of the agent, so that the shell script /usr/lib/farm/start need not start Node.js. docs/decisions/hpc.md
// The script leaves its words in a file that has its pid as name, and has two pipes: descriptor 3 for lines from here, and 4 for the output of ps.
// The first letter of a line says what it is: `t` the request is taken, `1` output, `2` a complaint, `p` arguments for ps, `x` the exit status, and
// `n` that Node.js is to run the tool after all.
import { closeSync, constants, fstatSync, openSync, readdirSync, readSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError, sentence, systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { pathOnly } from '../../tree/disk/descriptors.ts';
import type { Tree } from '../../tree/tree.ts';
import { statOf, textNow } from '../jobs/criu/processes.ts';
import { makeDeputiesDirectory, removeEntry, watchDeputies } from '../jobs/home/deputies-directory.ts';
import { isShortage } from '../jobs/home/deputy-files.ts';
import { reopen } from '../jobs/streams/pipes.ts';
import { hpcPlace, openHpc } from './hpc.ts';
import { migrate, usage as migrateUsage } from './migrate.ts';
import { mosctl, usage as mosctlUsage } from './mosctl.ts';
import { mps, usage as mpsUsage } from './mps.ts';
import { ownWorld } from './own-world.ts';
import { type NamedTool, runNamed, type World } from './tool.ts';
import { treeFiles } from './tree-files.ts';
import { why, usage as whyUsage } from './why.ts';

/** The tools that need neither a terminal nor their user's files. */
export const quickTools: Readonly<Record<string, NamedTool>> = {
  mosctl: { run: mosctl, usage: mosctlUsage },
  mps: { run: mps, usage: mpsUsage },
  migrate: { run: migrate, usage: migrateUsage },
  why: { run: why, usage: whyUsage },
};

const requestBytesMax = 8192;
/** Most tools of one user that run in the agent at once, and most characters that it takes from ps. Beyond these the user's own process does the work. */
const [runningMax, listingMax] = [8, 2 ** 20];
const pipes = { lines: 3, listing: 4 } as const;

interface Request {
  readonly pid: number;
  /** The owner of the request's file, whose rights the tool has. */
  readonly uid: number;
  readonly name: string;
  readonly args: readonly string[];
}

/** Serves requests in `directory` from the tree of /hpc. Returns a function that ends this. Throws system errors where the directory cannot be made. */
export function openDesk(tree: Tree, log: Log, directory = '/run/farm-agent/tools'): () => void {
  /** The users of the tools that run, by their pipes. */
  const running = new Map<Socket, number>();
  let isClosed = false;

  async function take(pid: string): Promise<void> {
    const path = join(directory, pid);
    try {
      const request = requestIn(path, Number(pid));
      if (request === undefined) return;
      const tool = Object.hasOwn(quickTools, request.name) ? quickTools[request.name] : undefined;
      if (tool === undefined || textNow(`/proc/${pid}/comm`) !== `${request.name}\n`) throw new FarmError('tool.refused', 'its process is no tool');
      const lines = pipeOf(request, pipes.lines, 'write');
      removeEntry(path);
      if (isClosed || [...running.values()].filter((uid) => uid === request.uid).length >= runningMax) lines.end('n\n');
      else await serve(request, tool, lines);
    } catch (error) {
      // inotify also tells of the file that was removed here. After a shortage the next look, in a second, tries again.
      if (systemCode(error) === 'ENOENT' || isShortage(error)) return;
      log('warn', 'tool.refused', { file: path, reason: sentence(error) });
      removeEntry(path);
    }
  }

  async function serve(request: Request, tool: NamedTool, lines: Socket): Promise<void> {
    running.set(lines, request.uid);
    lines.write('t\n');
    const status = await runNamed(request.name, tool, request.args, worldOf(request, lines, tree));
    running.delete(lines);
    if (lines.writable) lines.end(`x${status}\n`);
  }

  const found = (pid: string): void => void take(pid).catch((error: unknown) => log('warn', 'tool.refused', { file: directory, reason: sentence(error) }));
  makeDeputiesDirectory(directory);
  const unwatch = watchDeputies(directory, log, found);
  return () => {
    isClosed = true;
    unwatch();
    // A script that writes its request from now on sees that no agent is there.
    for (const name of readdirSync(directory)) if (/^\d+$/.test(name)) found(name);
    for (const lines of running.keys()) lines.destroy();
  };
}

/** Reads a request: each word ends with NUL, and a line break ends all. Returns undefined while its process still writes it. */
function requestIn(path: string, pid: number): Request | undefined {
  const fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const stat = fstatSync(fd);
    if (!stat.isFile() || stat.nlink !== 1 || stat.size > requestBytesMax) throw new FarmError('tool.refused', 'this is no request');
    const bytes = Buffer.alloc(stat.size);
    const [name = '', ...args] = bytes.toString('utf8', 0, readSync(fd, bytes)).split('\0');
    if (args.pop() === '\n') return { pid, uid: stat.uid, name, args };
    if (statOf(pid) === undefined) throw new FarmError('tool.refused', 'its process has ended');
    return undefined;
  } finally {
    closeSync(fd);
  }
}

/** Opens a pipe of the process that asks. The process may have anything under that number, so the file is looked at before it is opened. */
function pipeOf({ pid, uid }: Request, fd: number, side: 'read' | 'write'): Socket {
  const held = openSync(`/proc/${pid}/fd/${fd}`, pathOnly);
  try {
    const stat = fstatSync(held);
    if (!stat.isFIFO() || stat.uid !== uid) throw new FarmError('tool.refused', `descriptor ${fd} is no pipe of user ${uid}`);
    const pipe = new Socket({ fd: reopen('self', held, side), readable: side === 'read', writable: side === 'write' });
    return pipe.on('error', () => pipe.destroy()); // the process has ended, and wants no answer
  } finally {
    closeSync(held);
  }
}

function worldOf(request: Request, lines: Socket, tree: Tree): World {
  const start = statOf(request.pid)?.start;
  const send = (letter: string) => (text: string) => {
    if (lines.writable) lines.write(text.replace(/[^\n]*\n/g, (line) => letter + line));
  };
  return {
    ...ownWorld(openHpc(hpcPlace, treeFiles(tree, request.uid))),
    out: send('1'),
    complain: send('2'),
    async ps(args) {
      const listing = pipeOf(request, pipes.listing, 'read');
      send('p')(`${args.join(' ')}\n`);
      let text = '';
      for await (const piece of listing.setEncoding('utf8')) if (text.length <= listingMax) text += piece;
      if (text.length <= listingMax) return text;
      lines.end('n\n');
      throw new FarmError('ps.failed', 'ps prints too much for the agent');
    },
    async pause(milliseconds) {
      await delay(milliseconds);
      return lines.destroyed || statOf(request.pid)?.start !== start;
    },
  };
}
