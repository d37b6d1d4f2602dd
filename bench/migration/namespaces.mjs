// Creates two local nodes: network and mount namespaces rooted in an image, joined by a rate-limited link.
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, realpathSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const names = ['fmb1', 'fmb2'];
const addresses = ['10.97.0.1', '10.97.0.2'];
const enter = fileURLToPath(new URL('enter.sh', import.meta.url));
/** Runs a program, discarding stdout; stderr goes into the error. */
const run = (program, ...args) => execFileSync(program, args, { stdio: ['ignore', 'ignore', 'pipe'] });
const ip = (...args) => run('ip', ...args);

/**
 * `image` is a root directory with criu, node and perl; `rate` is the link speed in tc(8) syntax; `files` are node.mjs
 * and job.pl.
 */
export async function namespaceNodes(image, rate, files) {
  const work = mkdtempSync(join(tmpdir(), 'farm-migration-bench-'));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(work, name), content);
  for (const name of names) ip('netns', 'add', name);
  ip('link', 'add', 'veth1', 'netns', names[0], 'type', 'veth', 'peer', 'name', 'veth2', 'netns', names[1]);
  for (const [index, name] of names.entries()) {
    const nic = `veth${index + 1}`;
    ip('-n', name, 'addr', 'add', `${addresses[index]}/24`, 'dev', nic);
    for (const each of ['lo', nic]) ip('-n', name, 'link', 'set', each, 'up');
    run('tc', '-n', name, 'qdisc', 'add', 'dev', nic, 'root', 'tbf', 'rate', rate, 'burst', '256k', 'latency', '20ms');
  }
  // A cgroup for the nodes. cgroup2 may be mounted alongside cgroup1.
  const group = `bench-migration-${process.pid}`;
  const startNode = (name, index) => {
    const inside = [
      'sh',
      enter,
      realpathSync(image),
      work,
      '/usr/lib/farm/runtime/bin/node',
      '/tmp/node.mjs',
      String(index + 1),
      ...addresses,
      `/sys/fs/cgroup/${group}`,
    ];
    const child = spawn('ip', ['netns', 'exec', name, 'unshare', '--mount', '--propagation', 'private', ...inside], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const answer = async () => {
      const { done, value } = await lines.next();
      if (done) throw new Error(`node ${index + 1} ended`);
      const reply = JSON.parse(value);
      if (reply.error !== undefined) throw new Error(reply.error);
      return reply;
    };
    return { child, answer, ended: new Promise((resolve) => child.once('exit', resolve)) };
  };
  const first = startNode(names[0], 0);
  const nodes = [first, startNode(names[1], 1)];
  for (const { answer } of nodes) await answer();
  return {
    compare(...words) {
      first.child.stdin.write(`${JSON.stringify({ what: 'compare', words: words.slice(0, 3) })}\n`);
      return first.answer();
    },
    async close() {
      for (const node of nodes) node.child.stdin.end();
      await Promise.all(nodes.map(({ ended }) => ended));
      for (const name of names) ip('netns', 'del', name);
      removeGroups(
        join(/^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1] ?? '/sys/fs/cgroup', group),
      );
      rmSync(work, { recursive: true, force: true });
    },
  };
}

/** Removes a cgroup and all cgroups below it. Their files disappear with them. */
function removeGroups(path) {
  for (const entry of readdirSync(path, { withFileTypes: true }))
    if (entry.isDirectory()) removeGroups(join(path, entry.name));
  rmdirSync(path);
}
