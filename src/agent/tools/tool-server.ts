// Runs simple tools inside the agent, saving /usr/lib/farm/start a Node.js startup (src/agent/hpc/README.md). The
// script writes its arguments to a file named by its pid, reads replies on descriptor 3 and supplies ps output on 4.
// Line prefixes: `t` accepted, `1` stdout, `2` stderr, `p` arguments for ps, `x` exit status, `n` fall back to Node.js.

import { constants, fstatSync, readdirSync, readSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { openDescriptor } from '../../base/files/descriptor.ts';
import type { Log } from '../../base/log.ts';
import { O_PATH } from '../../vfs/disk/descriptors.ts';
import type { LiveTree } from '../../vfs/live-tree.ts';
import {
  announceAgent,
  createRequestDirectory,
  isResourceError,
  removeEntry,
  watchRequests,
} from '../jobs/mosrun/request-directory.ts';
import { isTerminal } from '../jobs/notices/terminals.ts';
import { reopen } from '../jobs/proc/descriptors.ts';
import { readTextOrEmpty, statOf } from '../jobs/proc/processes.ts';
import { hpcMountPoint, openHpc } from './hpc.ts';
import { migrate, usage as migrateUsage } from './migrate.ts';
import { mosctl, usage as mosctlUsage } from './mosctl.ts';
import { mps, usage as mpsUsage } from './mps.ts';
import { processToolEnvironment } from './process-environment.ts';
import { type NamedTool, runNamedTool, type ToolEnvironment } from './tool.ts';
import { treeFiles } from './tree-files.ts';
import { why, usage as whyUsage } from './why.ts';

/** The tools that need neither a terminal nor their user's files. */
export const quickTools: Readonly<Record<string, NamedTool>> = {
  mosctl: { run: mosctl, usage: mosctlUsage },
  mps: { run: mps, usage: mpsUsage },
  migrate: { run: migrate, usage: migrateUsage },
  why: { run: why, usage: whyUsage },
};

const maxRequestBytes = 8192;
/** Beyond these limits the tool runs in the user's own process. */
const maxToolsPerUser = 8;
const maxPsOutputLength = 2 ** 20;
const pipes = { lines: 3, listing: 4 } as const;

interface Request {
  readonly pid: number;
  /** Owner of the request file; the tool runs with this user's permissions. */
  readonly uid: number;
  readonly name: string;
  readonly args: readonly string[];
}

/**
 * Serves requests in `directory` from the /hpc tree and returns a stop function. Throws if the directory cannot be
 * created.
 */
export function startToolServer(tree: LiveTree, log: Log, directory = '/run/farm-agent/tools'): () => void {
  /** The uid of each running tool, by reply pipe. */
  const running = new Map<Socket, number>();
  let isClosed = false;

  async function handleRequest(pid: string): Promise<void> {
    const path = join(directory, pid);
    try {
      const request = readRequestFile(path, Number(pid));
      if (request === undefined) return;
      const tool = Object.hasOwn(quickTools, request.name) ? quickTools[request.name] : undefined;
      if (tool === undefined || readTextOrEmpty(`/proc/${pid}/comm`) !== `${request.name}\n`)
        throw new FarmError('tool.refused', 'its process is not a tool');
      const lines = pipeOf(request, pipes.lines, 'write');
      removeEntry(path);
      if (isClosed || [...running.values()].filter((uid) => uid === request.uid).length >= maxToolsPerUser)
        lines.end('n\n');
      else await serve(request, tool, lines);
    } catch (error) {
      // inotify also reports our own deletion. Resource shortages are retried on the next poll.
      if (systemCode(error) === 'ENOENT' || isResourceError(error)) return;
      log('warn', 'tool.refused', { file: path, reason: errorMessage(error) });
      removeEntry(path);
    }
  }

  async function serve(request: Request, tool: NamedTool, lines: Socket): Promise<void> {
    running.set(lines, request.uid);
    lines.write('t\n');
    const status = await runNamedTool(request.name, tool, request.args, environmentFor(request, lines, tree));
    running.delete(lines);
    if (lines.writable) lines.end(`x${status}\n`);
  }

  const found = (pid: string): void =>
    void handleRequest(pid).catch((error: unknown) =>
      log('warn', 'tool.refused', { file: directory, reason: errorMessage(error) }),
    );
  createRequestDirectory(directory);
  const withdraw = announceAgent(directory);
  const unwatch = watchRequests(directory, log, found);
  return () => {
    isClosed = true;
    unwatch();
    withdraw();
    // Answer the remaining requests. Later scripts see that the agent is gone.
    for (const name of readdirSync(directory)) if (/^\d+$/.test(name)) found(name);
    for (const lines of running.keys()) lines.destroy();
  };
}

/** Parses NUL-terminated arguments followed by a newline. Returns undefined while incomplete. */
function readRequestFile(path: string, pid: number): Request | undefined {
  using file = openDescriptor(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  const stat = fstatSync(file.fd);
  if (!stat.isFile() || stat.nlink !== 1 || stat.size > maxRequestBytes)
    throw new FarmError('tool.refused', 'this is not a request');
  const bytes = Buffer.alloc(stat.size);
  const [name = '', ...args] = bytes.toString('utf8', 0, readSync(file.fd, bytes)).split('\0');
  if (args.pop() === '\n') return { pid, uid: stat.uid, name, args };
  if (statOf(pid) === undefined) throw new FarmError('tool.refused', 'its process has ended');
  return undefined;
}

/** Opens a client's pipe. The descriptor could be anything, so check it through O_PATH first. */
function pipeOf({ pid, uid }: Request, fd: number, side: 'read' | 'write'): Socket {
  using held = openDescriptor(`/proc/${pid}/fd/${fd}`, O_PATH);
  const stat = fstatSync(held.fd);
  if (!stat.isFIFO() || stat.uid !== uid)
    throw new FarmError('tool.refused', `descriptor ${fd} is not a pipe of user ${uid}`);
  const pipe = new Socket({ fd: reopen('self', held.fd, side), readable: side === 'read', writable: side === 'write' });
  return pipe.on('error', () => pipe.destroy()); // the client has exited
}

function environmentFor(request: Request, lines: Socket, tree: LiveTree): ToolEnvironment {
  const start = statOf(request.pid)?.start;
  const send = (letter: string) => (text: string) => {
    if (lines.writable) lines.write(text.replace(/[^\n]*\n/g, (line) => letter + line));
  };
  return {
    ...processToolEnvironment(openHpc(hpcMountPoint, treeFiles(tree, request.uid))),
    out: send('1'),
    // At first, the script's standard output may still be its request file.
    isTerminal: () => isTerminal(request.pid, 1),
    stderr: send('2'),
    async ps(args) {
      const listing = pipeOf(request, pipes.listing, 'read');
      send('p')(`${args.join(' ')}\n`);
      let text = '';
      for await (const chunk of listing.setEncoding('utf8')) if (text.length <= maxPsOutputLength) text += chunk;
      if (text.length <= maxPsOutputLength) return text;
      lines.end('n\n');
      throw new FarmError('ps.failed', 'ps prints too much for the agent');
    },
    async pause(milliseconds) {
      await delay(milliseconds);
      return lines.destroyed || statOf(request.pid)?.start !== start;
    },
  };
}
