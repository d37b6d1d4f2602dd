// Starts a real `farm serve` with simulated agents in a network namespace, for the web UI tests and benchmark. Needs
// root.
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { ipv4, ipv4FromNumber, ipv4Number } from '../../src/base/addresses.ts';
import { ip, makeSpaces, removeNamespaces, ServiceProcess } from '../interop/support/namespaces.ts';
import { command, top } from './farm-under-test.ts';
import { initLab } from './new-farm.ts';
import type { AgentChange } from './simulated-agents.ts';

export const serverAddress = '10.11.0.1';

export interface RoomOptions {
  readonly nodes: number;
  readonly jobsEach: number;
  /** Extra lines for farm.yaml. */
  readonly settings?: string;
  /** Returns the room of the node with this id. */
  readonly roomOf?: (id: number) => string;
}

export interface SimulatedRoom {
  readonly directory: string;
  /** The namespace of server and agents. Programs there may send from every address of 10.11.0.0/16. */
  readonly space: string;
  /** The namespace at the other end of the server's link, with interface eth0. */
  readonly wire: string;
  readonly agents: ServiceProcess;
  server: ServiceProcess;
  change(change: AgentChange): void;
  stopServer(): Promise<void>;
  /** `program` replaces the farm command, and gets its arguments plus `more`. */
  startServer(program?: string, ...more: readonly string[]): Promise<void>;
  end(): Promise<void>;
}

export async function simulateRoom({ nodes, jobsEach, settings = '', roomOf }: RoomOptions): Promise<SimulatedRoom> {
  const directory = mkdtempSync(join(tmpdir(), 'farm-room-'));
  const space = `room${process.pid}`;
  const wire = `wire${process.pid}`;
  const hex = (value: number): string => value.toString(16).padStart(2, '0');
  initLab(directory, { interface: 'farm0', address: `${serverAddress}/16` });
  const nodeLines = Array.from({ length: nodes }, (_, index) => {
    const mac = `52:54:00:25:${hex(index >> 8)}:${hex(index & 255)}`;
    const address = ipv4FromNumber(ipv4Number(ipv4('10.11.0.10')) + index);
    return `  n${index + 1}: { id: ${index + 1}, mac: "${mac}", ip: ${address}${roomOf ? `, room: ${roomOf(index + 1)}` : ''} }\n`;
  });
  const config = join(directory, 'farm.yaml');
  const text = readFileSync(config, 'utf8').replace('nodes: {}\n', `nodes:\n${nodeLines.join('')}`);
  writeFileSync(config, `${text}users:\n  ann: { uid: 1001 }\n${settings}\n`);
  makeSpaces([space, wire]);
  ip('-n', space, 'link', 'add', 'farm0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', wire);
  ip('-n', space, 'addr', 'add', `${serverAddress}/16`, 'dev', 'farm0');
  ip('-n', space, 'link', 'set', 'farm0', 'up');
  ip('-n', wire, 'link', 'set', 'eth0', 'up');
  ip('-n', space, 'route', 'add', 'local', '10.11.0.0/16', 'dev', 'lo');
  const serve = async (program = command, ...more: readonly string[]): Promise<ServiceProcess> => {
    const started = new ServiceProcess(space, program, [
      '-C',
      directory,
      'serve',
      '--only',
      'dhcp,http',
      '--log-format',
      'json',
      ...more,
    ]);
    await started.heard('serve.ready');
    return started;
  };
  const server = await serve();
  const outfile = join(directory, 'agents.mjs');
  const banner = { js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);" };
  await build({
    entryPoints: [join(top, 'test/support/simulated-agents.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    banner,
  });
  const agents = new ServiceProcess(space, outfile, [directory, String(jobsEach)]);
  await agents.heard('ready');
  const room: SimulatedRoom = {
    directory,
    space,
    wire,
    agents,
    server,
    change: (change) => void agents.child.stdin?.write(`${JSON.stringify(change)}\n`),
    async stopServer() {
      if (room.server.ended) return;
      const exit = once(room.server.child, 'exit');
      room.server.child.kill();
      await exit;
    },
    async startServer(program, ...more) {
      room.server = await serve(program, ...more);
    },
    async end() {
      await Promise.all([agents.end(), room.stopServer()]);
      removeNamespaces([space, wire]);
      rmSync(directory, { recursive: true });
    },
  };
  return room;
}
