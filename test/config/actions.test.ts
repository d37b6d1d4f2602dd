// Tests the boot action rules, and their journal across restarts, crashes and duplicate commands.
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../src/base/clock.ts';
import { FarmError } from '../../src/base/errors.ts';
import { type Log, silentLog } from '../../src/base/log.ts';
import { startHttpServer } from '../../src/boot/http/server.ts';
import {
  type ActionEvent,
  actionNow,
  applyActionEvent,
  bootAttemptTimeoutMs,
  noRequestedActions,
  type RequestedActions,
} from '../../src/config/actions.ts';
import { parseFarm } from '../../src/config/config.ts';
import { indexFarm } from '../../src/config/registry.ts';
import { listActions, submitActionCommand } from '../../src/nodes/machines/action-commands.ts';
import {
  type ActionCommand,
  appendCommand,
  BootActions,
  parseActionCommand,
  readActions,
} from '../../src/nodes/machines/action-store.ts';
import type { Published } from '../../src/overlays/live.ts';

const once = (action: 'local' | 'shell' | 'memtest' | 'default'): ActionEvent => ({
  kind: 'order',
  order: { action, once: true },
});
const always = (action: 'local' | 'shell' | 'memtest' | 'default'): ActionEvent => ({
  kind: 'order',
  order: { action, once: false },
});
const menu: ActionEvent = { kind: 'menu' };
const began: ActionEvent = { kind: 'began' };
const running: ActionEvent = { kind: 'running' };

/** Runs events a second apart. Returns each menu's action and the action pending at the end. */
function play(
  events: readonly ActionEvent[],
  step = 1000,
): { menus: (string | undefined)[]; ordered: RequestedActions } {
  let ordered = noRequestedActions;
  const menus: (string | undefined)[] = [];
  let now = 1_000_000;
  for (const event of events) {
    now += step;
    ordered = applyActionEvent(ordered, event, now);
    if (event.kind === 'menu') menus.push(actionNow(ordered, now));
  }
  return { menus, ordered };
}

describe('the boot action', () => {
  const table: readonly [string, readonly ActionEvent[], readonly (string | undefined)[]][] = [
    ['is that of the profile if nothing is ordered', [began, menu, running], [undefined]],
    ['is a standing action at every boot', [always('local'), began, menu, began, menu], ['local', 'local']],
    ['is a one-shot action once', [once('shell'), began, menu, began, menu], ['shell', undefined]],
    [
      'is the same each time that one attempt fetches its menu',
      [once('shell'), began, menu, menu, menu, began, menu],
      ['shell', 'shell', 'shell', undefined],
    ],
    [
      'is not used up by a ROM that asks again and again before it fetches a menu',
      [once('shell'), began, began, began, menu],
      ['shell'],
    ],
    [
      'is used up by power that fails after the menu',
      [once('memtest'), began, menu, began, menu],
      ['memtest', undefined],
    ],
    ['has taken effect when the booted system reports', [once('shell'), menu, running, menu], ['shell', undefined]],
    [
      'is the standing action again after the one-shot',
      [always('local'), once('default'), menu, began, menu],
      ['default', 'local'],
    ],
    ['changes with a new one-shot action before the menu', [once('shell'), once('memtest'), menu], ['memtest']],
    [
      'keeps a one-shot action ordered while another is under way for the boot after',
      [once('shell'), menu, once('memtest'), menu, began, menu],
      ['shell', 'shell', 'memtest'],
    ],
    ['is taken back by default', [always('local'), once('shell'), always('default'), menu], [undefined]],
    [
      'is taken back by default even after the menu',
      [once('shell'), menu, always('default'), menu],
      ['shell', undefined],
    ],
  ];
  it.each(table)('%s', (_, events, menus) => {
    expect(play(events).menus).toEqual(menus);
  });

  it('starts a new attempt long after the last menu, even if no ROM was seen', () => {
    const { ordered } = play([once('shell'), menu]);
    const at = ordered.attempt?.seen ?? 0;
    expect(actionNow(ordered, at + bootAttemptTimeoutMs)).toBe('shell');
    expect(actionNow(ordered, at + bootAttemptTimeoutMs + 1)).toBeUndefined();
    expect(applyActionEvent(ordered, menu, at + bootAttemptTimeoutMs + 1)).toEqual({});
  });

  it('stays in the same attempt when the clock is set back', () => {
    const { ordered } = play([once('shell'), menu]);
    expect(actionNow(ordered, 5)).toBe('shell');
  });
});

const anyEvent = fc.constantFrom<ActionEvent>(
  menu,
  menu,
  began,
  running,
  once('shell'),
  once('memtest'),
  always('local'),
  always('default'),
);

describe('one-shot actions, in any order of events', () => {
  it('apply to at most one attempt, and to exactly one if an attempt follows', async () => {
    await fc.assert(
      fc.property(fc.array(anyEvent, { maxLength: 40 }), (events) => {
        let ordered = noRequestedActions;
        let armed = 0; // one-shot actions that replaced nothing
        let given = 0; // attempts that started with a one-shot action
        let dropped = 0;
        events.forEach((event, index) => {
          const before = ordered;
          ordered = applyActionEvent(ordered, event, index);
          if (event.kind === 'order' && event.order.once && before.once === undefined) armed += 1;
          if (
            event.kind === 'order' &&
            !event.order.once &&
            event.order.action === 'default' &&
            before.once !== undefined
          )
            dropped += 1;
          if (event.kind === 'menu' && before.attempt === undefined && ordered.attempt !== undefined) given += 1;
          if (event.kind === 'menu' && before.attempt === undefined) expect(ordered.once).toBeUndefined();
        });
        expect(given + dropped + (ordered.once === undefined ? 0 : 1)).toBe(armed);
      }),
    );
  });

  it('are the same in every menu of an attempt', async () => {
    await fc.assert(
      fc.property(
        fc.array(anyEvent, { maxLength: 20 }),
        fc.array(fc.constantFrom(menu, once('memtest'), always('local')), { maxLength: 10 }),
        (past, within) => {
          const first = applyActionEvent(play(past).ordered, once('shell'), 0);
          const taken = applyActionEvent(applyActionEvent(first, began, 0), menu, 0);
          let ordered = taken;
          for (const event of within) {
            ordered = applyActionEvent(ordered, event, 1);
            expect(actionNow(ordered, 1)).toBe('shell');
          }
        },
      ),
    );
  });
});

let farm: string;
beforeEach(() => {
  farm = mkdtempSync(join(tmpdir(), 'farm-actions-'));
  mkdirSync(join(farm, 'state'));
});
afterEach(() => rmSync(farm, { recursive: true }));

/** The machines of n1, n2 and n3. */
const pc1 = '52:54:00:00:00:01';
const pc2 = '52:54:00:00:00:02';
const pc3 = '52:54:00:00:00:03';

function withNodes(machines: Readonly<Record<string, string>>): Published {
  const nodes = Object.entries(machines).map(
    ([name, mac], index) => `  ${name}: { id: ${index + 1}, mac: "${mac}", ip: 10.11.0.${index + 10} }\n`,
  );
  const text = `name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\nnodes:\n${nodes.join('')}`;
  const parsed = parseFarm(text, farm);
  return { farm: parsed, overlay: [], openmosixMap: '', ...indexFarm(parsed) };
}

/** Opens the boot actions as a server does. `publish` replaces farm.yaml. */
function opened(log: Log = silentLog, published = withNodes({ n1: pc1, n2: pc2, n3: pc3 })) {
  const listeners: ((published: Published) => void)[] = [];
  const live = {
    directory: farm,
    published,
    onPublish: (listener: (published: Published) => void) => void listeners.push(listener),
  };
  const publish = (machines: Readonly<Record<string, string>>): void => {
    live.published = withNodes(machines);
    for (const listener of listeners) listener(live.published);
  };
  return Object.assign(new BootActions(live, log), { publish });
}

const command = (
  id: string,
  action: ActionCommand['action'],
  once: boolean,
  nodes: string[] = [pc1],
): ActionCommand => ({ id, nodes, action, once });

/** Requests a one-shot shell and returns how many attempts got it. All menus of one attempt must agree. */
async function countAttempts(events: readonly string[]): Promise<number> {
  let actions = opened();
  const shell = command('one', 'shell', true);
  await actions.take(shell, 0);
  let attempts = 0;
  let underWay = false;
  let now = 1000;
  const note = (event: 'began' | 'running'): void => {
    actions.note('n1', event, now);
    underWay = false;
  };
  const handlers: Readonly<Record<string, () => Promise<void> | void>> = {
    menu: async () => {
      const action = await actions.menu('n1', now);
      if (underWay) expect(action).toBe('shell');
      else if (action === 'shell') attempts += 1;
      underWay = action === 'shell';
    },
    began: () => note('began'),
    running: () => note('running'),
    repeat: () => actions.take(shell, now),
    restart: async () => {
      await actions.close();
      actions = opened();
    },
    crash: () => {
      actions = opened();
    },
  };
  for (const event of events) {
    now += 1000;
    await handlers[event]?.();
  }
  await actions.close();
  return attempts;
}

describe('the journal of boot actions', () => {
  it('delivers a one-shot action exactly once in any sequence of menus, restarts, crashes and boots', async () => {
    const steps = fc.array(fc.constantFrom('menu', 'began', 'restart', 'crash', 'running', 'repeat'), {
      maxLength: 12,
    });
    await fc.assert(
      fc.property(steps, async (events) => {
        rmSync(join(farm, 'state/actions'), { force: true });
        expect(await countAttempts([...events, 'began', 'menu', 'began', 'menu'])).toBe(1);
      }),
      { numRuns: 60 },
    );
  });

  it('persists a command before acknowledging it, and marks an action consumed before delivering it', async () => {
    const actions = opened();
    await actions.take(command('one', 'shell', true, [pc1, pc2]), 5);
    expect(readActions(farm)).toEqual(
      new Map([
        [pc1, { once: 'shell' }],
        [pc2, { once: 'shell' }],
      ]),
    );
    expect(await actions.menu('n1', 7)).toBe('shell');
    expect(readActions(farm).get(pc1)).toEqual({ attempt: { action: 'shell', seen: 7 } });
    await actions.close();
  });

  it('has no entry for nodes without actions', async () => {
    const actions = opened();
    for (const node of ['n1', 'n2', 'n3']) {
      actions.note(node, 'began', 1);
      expect(await actions.menu(node, 2)).toBeUndefined();
      actions.note(node, 'running', 3);
    }
    expect(readFileSync(join(farm, 'state/actions'), 'utf8')).toBe('');
    await actions.close();
  });

  it('falls back to the permanent action if the disk is unwritable, and logs that', async () => {
    const events: string[] = [];
    const log: Log = (_level, event) => events.push(event);
    const actions = opened(log);
    await actions.take(command('one', 'local', false), 1);
    await actions.take(command('two', 'shell', true), 2);
    await actions.close(); // the descriptor is gone: every write fails
    expect(await actions.menu('n1', 3)).toBe('local');
    expect(events).toEqual(['action.unkept']);
    const next = opened();
    expect(await next.menu('n1', 4)).toBe('shell');
    await next.close();
  });

  it('remembers accepted commands after compaction', async () => {
    const first = opened();
    await first.take(command('one', 'shell', true), 1);
    await first.menu('n1', 2);
    first.note('n1', 'began', 3);
    await first.close();
    const second = opened();
    await second.take(command('one', 'shell', true), 4);
    expect(second.current('n1', 5)).toBeUndefined();
    await second.close();
  });

  it('survives a torn last line', async () => {
    await appendCommand(farm, command('one', 'memtest', true), 1);
    appendFileSync(join(farm, 'state/actions'), '{"at":2,"comm');
    const actions = opened();
    expect(actions.current('n1', 3)).toBe('memtest');
    await actions.close();
  });

  it.each([
    '',
    '{',
    '[]',
    '{"id":"x","nodes":[],"action":"shell","once":true}',
    '{"id":"x","nodes":["n1"],"action":"format","once":true}',
  ])('refuses the command %j', (body) => {
    expect(() => parseActionCommand(Buffer.from(body))).toThrow(FarmError);
  });
});

describe('a pending boot action', () => {
  const newPc = '52:54:00:00:00:99';

  it('does not go to another machine that gets the name while the server runs', async () => {
    const actions = opened();
    await actions.take(command('one', 'reinstall', false), 1);
    actions.publish({ n1: newPc });
    expect(actions.current('n1', 2)).toBeUndefined();
    expect(await actions.menu('n1', 3)).toBeUndefined();
    await actions.close();
  });

  it('does not go to another machine that gets the name while no server runs', async () => {
    await appendCommand(farm, command('one', 'reinstall', false), 1);
    const actions = opened(silentLog, withNodes({ n1: newPc }));
    expect(await actions.menu('n1', 2)).toBeUndefined();
    await actions.close();
  });

  it('follows a renamed machine', async () => {
    const actions = opened();
    await actions.take(command('one', 'local', false), 1);
    await actions.take(command('two', 'memtest', true, [pc2]), 1);
    actions.publish({ n1: pc2, n2: pc1 });
    expect([actions.current('n1', 2), actions.current('n2', 2)]).toEqual(['memtest', 'local']);
    await actions.close();
  });

  it('follows the machine if its identity in farm.yaml changes', async () => {
    const uuid = '4c4c4544-0042-4410-8051-b4c04f564433';
    await appendCommand(farm, command('one', 'local', false, [`GUID ${uuid}`]), 1);
    await appendCommand(farm, command('two', 'memtest', false, [pc2]), 1);
    const published = withNodes({ n1: pc1, n2: pc2 });
    const nodes = published.farm.nodes.map((node) => (node.name === 'n1' ? { ...node, uuid } : node));
    const actions = opened(silentLog, { ...published, farm: { ...published.farm, nodes } });
    expect([actions.current('n1', 2), actions.current('n2', 2)]).toEqual(['local', 'memtest']);
    expect([...actions.all().keys()].sort()).toEqual([pc1, pc2]);
    await actions.close();
  });

  it('is forgotten when the machine leaves the farm, even after a crash', async () => {
    const events: string[] = [];
    const actions = opened((_level, event, fields) => events.push(`${event} ${fields?.['machine']}`));
    await actions.take(command('one', 'reinstall', false), 1);
    actions.publish({ n2: pc2 });
    expect(events).toEqual([`action.forgotten ${pc1}`]);
    expect(opened().current('n1', 2)).toBeUndefined();
    await actions.close();
  });
});

describe('farm boot', () => {
  it('writes to the journal when no server runs', async () => {
    await submitActionCommand(farm, command('one', 'shell', true), 1);
    expect(await listActions(farm)).toEqual({ [pc1]: { once: 'shell' } });
  });

  it('takes effect at once on a running server', async () => {
    const actions = opened();
    const server = await startHttpServer({
      socketPath: join(farm, 'state/control.sock'),
      routes: async ({ method, body }) => {
        if (method === 'POST') await actions.take(parseActionCommand(body), 1);
        return { kind: 'json', value: Object.fromEntries(actions.all()) };
      },
      log: silentLog,
      clock: systemClock,
    });
    await submitActionCommand(farm, command('one', 'local', false, [pc1, pc2]), 1);
    expect(actions.current('n2', 2)).toBe('local');
    expect(await listActions(farm)).toEqual({ [pc1]: { standing: 'local' }, [pc2]: { standing: 'local' } });
    await server.close();
    await actions.close();
  });

  it('reaches a server that opened the journal just before the command was written, and counts once', async () => {
    const actions = opened();
    // What submitActionCommand does when it finds no server ….
    await appendCommand(farm, command('one', 'shell', true), 1);
    await actions.take(command('one', 'shell', true), 2); // … and what it does after that
    expect(await actions.menu('n1', 3)).toBe('shell');
    const next = opened();
    next.note('n1', 'began', 4);
    expect(await next.menu('n1', 5)).toBeUndefined();
    await next.close();
  });
});
