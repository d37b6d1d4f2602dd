// Migrates programs among three nodes every few seconds, verifies all output and checks for leaks. The programs
// compute, grow, access files, fork, use threads and read pipes. The default run is short; FARM_TORTURE=moves:200
// extends it.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { names } from '../support/saved-nodes.ts';
import { startThreeNodes, type ThreeNodes } from '../support/three-nodes.ts';
import { beginScript, moveScript, roundsOf, torturePrograms } from '../support/torture-programs.ts';
import { consoleHelperScript, sitAt } from '../support/user-at-console.ts';

/** Migrations in CI: two per kind of program. */
const fewMoves = 14;
/** A small job migrates in 5 to 12 s under emulation, and takes several times that under load. */
const slowest = 60;
const { FARM_TORTURE: asked = `moves:${fewMoves}` } = process.env;
const moves = Number(/^moves:([1-9]\d{0,3})$/.exec(asked)?.[1]);
const seed = 20_261;

let three: ThreeNodes;
let place: string;
let before: readonly Traces[];

/** Resources that migration might leak on a node. */
interface Traces {
  readonly left: string;
  readonly mounts: string;
  /** The agent's open descriptors, excluding its file server's cache (up to 256 each for reading and writing). */
  readonly descriptors: number;
  /** Descriptor types, for locating a leak. */
  readonly kinds: string;
  /** The agent's memory in kB. */
  readonly memory: number;
}

const look = `echo left $(ls /sys/fs/cgroup/farm-jobs /sys/fs/cgroup/farm-jobs/criu /run/farm-agent/jobs /run/farm-agent/deputies /run/farm-agent/homes 2> /dev/null | grep '^[0-9]') \
$(cat /sys/fs/cgroup/farm-jobs/holders/cgroup.procs | tr '\\n' ' ') $(pgrep -l 'criu|mosrun|farm-job' | tr '\\n' ' ')
echo mounts $(grep -v -e /run/farm-agent/roots/ -e ' /mfs/' /proc/self/mountinfo | cut -d' ' -f5 | sort | tr '\\n' ' ')
p=$(systemctl show -P MainPID farm-agent); echo descriptors $(ls -l /proc/$p/fd | grep -cE -- '-> (socket|pipe|anon_inode|/run/|/sys/|/proc/|/dev/)'); 
echo kinds $(ls -l /proc/$p/fd | sed -n 's/.*-> //p' | sed -E 's/:\\[[0-9]+\\]//; s/[0-9]+(-[0-9]+)*/N/g' | sort | uniq -c | sort -rn | head -n 40 | tr '\\n' ';') connections $(ss -Htn | awk '{ print $1, $4, $5 }' | sed -E 's/:[0-9]{5}$//; s/:[0-9]{5} / /' | sort | uniq -c | tr '\\n' ';')
echo memory $(awk '/^VmRSS/ { print $2 }' /proc/$p/status)`;

/** Warm-up migrations, which open long-lived resources: links, /mfs trees and a worker. */
const firstMoves = `cd /home; mosrun --self-contained -L sh -c 'while sleep 1; do date > /tmp/warm; cat /tmp/warm /etc/hostname; done' > /dev/null 2>&1 & \
P=$!; until [ -e /hpc/jobs/$P/where ]; do sleep 1; done
for to in 2 3 home; do migrate $P $to; for t in $(seq 60); do [ "$(cat /hpc/jobs/$P/where)" = $(echo $to | sed s/home/0/) ] && break; sleep 1; done; sleep 3; done; kill -KILL $P; wait $P; true`;

async function traces(): Promise<readonly Traces[]> {
  return (await Promise.all(names.map((name) => three.printed(name, look)))).map((said) => {
    const words = (name: string): string =>
      new RegExp(`^${name} ?(.*)$`, 'm').exec(said)?.[1]?.trim() ?? `no ${name}: ${said}`;
    const count = (name: string): number => Number(/^[1-9]\d*$/.exec(words(name))?.[0]); // NaN fails every comparison
    return {
      left: words('left'),
      mounts: words('mounts'),
      descriptors: count('descriptors'),
      kinds: words('kinds'),
      memory: count('memory'),
    };
  });
}

/** Returns a seeded, reproducible plan of programs and hop distances. */
function plan(count: number): string {
  let x = seed;
  const random = (below: number): number => {
    x = (Math.imul(x, 1_103_515_245) + 12_345) & 0x7fffffff;
    return (x >> 8) % below;
  };
  const lines: string[] = [];
  while (lines.length < count) {
    // Shuffle in rounds, so that every program is covered.
    const order = torturePrograms
      .map(({ name }) => ({ name, by: random(1_000_000) }))
      .sort((one, other) => one.by - other.by);
    for (const { name } of order) lines.push(`${name} ${1 + random(2)}`);
  }
  return `${lines.slice(0, count).join('\n')}\n`;
}

const output = (name: string): string => readFileSync(join(place, name), 'utf8');

beforeAll(async () => {
  if (!Number.isInteger(moves)) throw new Error(`FARM_TORTURE is "${asked}"; write moves:200`);
  three = await startThreeNodes('torture-test', {
    files: () => ({
      ...Object.fromEntries(torturePrograms.map(({ file, text }) => [`root/torture/${file}`, text])),
      'root/torture/begin.sh': beginScript,
      'root/torture/move.sh': moveScript,
      'root/torture/hands.sh': consoleHelperScript,
    }),
  });
  place = join(three.home, 'torture');
  await three.on('n1', firstMoves, 300);
  before = await traces();
});

afterAll(async () => {
  await three?.end();
});

describe(`${moves} migrations of ${torturePrograms.length} programs`, () => {
  it('all succeed', { timeout: (300 + moves * slowest) * 1000 }, async () => {
    await three.on('n1', 'sh /root/torture/begin.sh', 240);
    writeFileSync(join(place, 'plan'), plan(moves));
    await three.on(
      'n1',
      'until [ -s /home/torture/plan ]; do sleep 1; done; (setsid sh /root/torture/move.sh > /dev/null 2>&1 < /dev/null &)',
    );
    let said: readonly string[] = [];
    for (const end = Date.now() + moves * slowest * 1000; Date.now() < end && said.at(-1) !== 'over';) {
      await delay(5000);
      said = existsSync(join(place, 'moves')) ? output('moves').trimEnd().split('\n') : [];
    }
    expect(said.filter((line) => line.split(' ')[3] !== '0')).toEqual(['over']);
    expect(said.length).toBe(moves + 1);
  });

  it('do not affect the programs’ output or exit status', { timeout: 300_000 }, async () => {
    writeFileSync(join(place, 'stop'), '');
    await three.on(
      'n1',
      `cd /home/torture; for n in ${torturePrograms.map(({ name }) => name).join(' ')}; do until [ -s $n.status ]; do sleep 1; done; done`,
      240,
    );
    for (const program of torturePrograms) {
      const { name } = program;
      expect([name, output(`${name}.status`), output(`${name}.err`)]).toEqual([name, '0\n', '']);
      expect(roundsOf(program, output(`${name}.out`)), name).toBeGreaterThan(moves);
    }
  });

  it('leak nothing on the nodes or in the agents', async () => {
    let after: readonly Traces[] = [];
    for (let round = 0; round < 10; round += 1) {
      after = await traces();
      if (after.every(({ left }) => left === '')) break;
      await delay(2000);
    }
    const figures = await three.onAll('journalctl -u farm-agent -o cat | grep move.done; true');
    if (existsSync(place))
      writeFileSync(join(place, '..', 'torture.json'), JSON.stringify({ moves, before, after, figures }, undefined, 1));
    for (const [index, { left, mounts, descriptors, memory }] of after.entries()) {
      const was = before[index]!;
      expect([names[index], left, mounts]).toEqual([names[index], '', was.mounts]);
      expect(descriptors, `${names[index]}: descriptors, at first ${was.descriptors}`).toBeLessThan(
        was.descriptors + 12,
      );
      expect(memory, `${names[index]}: kB, at first ${was.memory}`).toBeLessThan(was.memory + 48 * 1024);
    }
  });
});

describe('an interactive shell', () => {
  it('keeps its input, job control and window across two nodes and back home', { timeout: 600_000 }, async () => {
    await three.on('n1', '(setsid sh /root/torture/hands.sh > /dev/null 2>&1 < /dev/null &)');
    const user = sitAt(three.lab, 'n1');
    try {
      user.type("mosrun --self-contained -L bash --norc --noprofile; echo 'ended'-$?");
      user.type("echo 'here'-$((6 * 7))-$(hostname)");
      await user.sees(/here-42-n1/);
      user.type('echo 2 > /run/order');
      user.type("word=kept; echo 'ahead'-$((40 + 2))"); // input typed before or during migration must not be lost
      await user.sees(/ahead-42/);
      await user.sees(/ordered 2: 2/);
      // Wait until the program owns the terminal: bash swallows keys typed while it is starting a program.
      user.type('word=$word sh -c \'echo "there"-$word-$(hostname); exec sleep 1000\'');
      await user.sees(/there-kept-n1/);
      user.press('\x03');
      user.type("echo 'interrupted'-$?");
      await user.sees(/interrupted-130/);
      user.type('sh -c \'echo "again"-1; exec sleep 2000\'');
      await user.sees(/again-1/);
      user.press('\x1a');
      user.type("jobs | sed 's/^/j:/'");
      await user.sees(/j:\[1\].*Stopped.*sleep 2000/);
      user.type('echo 3 > /run/order');
      await user.sees(/ordered 3: 3/);
      user.type("jobs | sed 's/^/k:/'");
      await user.sees(/k:\[1\].*Stopped.*sleep 2000/);
      user.type("echo 'fore'-ground; fg");
      await user.sees(/fore-ground[\s\S]*sleep 2000/);
      await delay(3000); // fg prints the command before handing over the terminal
      user.press('\x03');
      user.type("echo 'killed'-$?");
      await user.sees(/killed-130/);
      user.type('echo size > /run/order');
      await user.sees(/ordered size/);
      user.type("until [ \"$(stty size)\" = '33 99' ]; do sleep 0.2; done; echo 'window'-changed");
      await user.sees(/window-changed/);
      user.type('echo home > /run/order');
      await user.sees(/ordered home: 0/);
      user.type('exit 5');
      await user.sees(/ended-5/);
    } finally {
      user.leave();
    }
  });
});
