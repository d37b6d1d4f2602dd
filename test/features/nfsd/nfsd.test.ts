// What `nfsd` refuses, what it exports, and how a path changes its server. test/long/nfsd.test.ts has the kernel.

import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { checkpointRefusal } from '../../../src/agent/jobs/self-contained/job/checkpoint-refusal.ts';
import { whyAgentIsShutOut } from '../../../src/agent/mfs/foreign-mounts.ts';
import { ipv4 } from '../../../src/base/addresses.ts';
import { systemClock } from '../../../src/base/clock.ts';
import * as systemCalls from '../../../src/base/disk/system-calls.ts';
import { whenReady } from '../../../src/base/disk/waiting-call.ts';
import { type Log, silentLog } from '../../../src/base/log.ts';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { controlSocket } from '../../../src/config/directory.ts';
import { nfsdPaths } from '../../../src/config/farm.ts';
import { sharedOwner } from '../../../src/config/shared.ts';
import { nfsdCommand } from '../../../src/features/nfsd/commands/nfsd.ts';
import { Exporter } from '../../../src/features/nfsd/exporter.ts';
import { exportsText } from '../../../src/features/nfsd/exports.ts';
import { type Machine, machineObstacle } from '../../../src/features/nfsd/obstacles.ts';
import { pathsOf, planFile, readPlan, writeClaim } from '../../../src/features/nfsd/plan.ts';
import { keepServers, Planner, takePathsBack } from '../../../src/features/nfsd/planner.ts';
import { server } from '../../../src/features/nfsd/server.ts';
import { giveConsent } from '../../../src/features/nfsd/switch.ts';
import { standbyFile } from '../../../src/features/standby/records.ts';
import { prepareStandby } from '../../../src/features/standby/sync.ts';
import { Images } from '../../../src/image-store/images.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';
import { NodeViews } from '../../../src/roots/views.ts';
import type { ServerContext } from '../../../src/server/feature-server.ts';
import { commandNamed } from '../../support/commands.ts';
import { fakeNode } from '../../support/fake-node.ts';
import { haSetting } from '../../support/ha-chapter.ts';
import { openUnlessStated } from '../../support/open-farm.ts';
import { runCommand } from '../../support/run-command.ts';
import { makeSmallFarm, makeSmallImage } from '../../support/small-farm.ts';

const plain = `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles:
  default: { shared: [/home, { path: /opt, access: ro }, { path: /srv, tags: true }] }
  guest: { shared: [{ path: /home, access: ro, squash: all, anonuid: 4000000000, anongid: 7, privileged: false }] }
  bare: {}
nodes:
  n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 }
  n2: { id: 2, mac: "52:54:00:00:01:02", ip: 10.11.0.12, profile: guest }
  n3: { id: 3, mac: "52:54:00:00:01:03", ip: 10.11.0.13, profile: bare }`;
const homeByNfsd = 'nfsd: [/home]';

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'farm-nfsd-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Returns a running server's view of a farm whose farm.yaml has these further lines. */
function served(...lines: readonly string[]) {
  const directory = temporaryDirectory();
  const errors: unknown[] = [];
  const log: Log = (level, _event, fields) => void (level === 'error' && errors.push(fields?.['error']));
  makeSmallFarm(directory, [openUnlessStated([plain, ...lines].join('\n'))]);
  makeSmallImage(directory, '0123456789ab', ['home']);
  for (const path of ['home', 'opt']) mkdirSync(join(directory, 'shared', path), { recursive: true });
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log, keepsHistory: true });
  const edit = (text: string) => {
    makeSmallFarm(directory, [openUnlessStated(text)]);
    return live.reload();
  };
  async function plan(): Promise<Planner> {
    const planner = new Planner(live, log);
    onTestFinished(() => planner.close());
    await planner.start();
    return planner;
  }
  return { directory, live, log, errors, edit, plan };
}

describe('farm.yaml', () => {
  const parse = (lines: string, directory = '/srv/lab') =>
    parseFarm(openUnlessStated(`${plain}\n${lines}\n`), directory);

  it.each([
    ['nfsd: [/home]\nsealed: true', '`sealed` and `nfsd` exclude each other'],
    [`nfsd: [/home]\n${haSetting}`, '`nfsd` and `ha` exclude each other'],
    ['nfsd: [/home]\nuser_quota: 1g', '`nfsd` and `user_quota` exclude each other'],
    ['nfsd: [/home]\nusers: { ann: { uid: 1001, quota: 1g } }', '`nfsd` and `users.ann.quota` exclude each other'],
    ['nfsd: [/home]\nreserve: 512m', '`nfsd` and `reserve` exclude each other'],
    ['nfsd: [/srv]', 'nfsd does not resolve tagged names'],
    ['nfsd: [/home/ann]', 'no profile has /home/ann in `shared`; the shared paths are: /home, /opt, /srv'],
    ['nsfd: [/home]', 'did you mean nfsd?'],
    ['nfsd: true', 'expected a list of shared paths'],
  ])('with %j is refused', (lines, reason) => {
    expect(() => parse(lines)).toThrow(reason);
  });

  it.each([
    'nfsd: [/home]\nsealed: false\nreserve: 0',
    'nfsd: [/home]\nuser_quota: none\nusers: { ann: { uid: 1001, quota: none } }',
    'nfsd: [/opt]\nuser_quota: 1g\nreserve: 1g',
  ])('with %j is taken', (lines) => {
    expect(parse(lines).nfs.nfsdPaths).toHaveLength(1);
  });

  it('is refused while the farm has a standby', () => {
    const directory = temporaryDirectory();
    const standby = { host: 'two', directory, addresses: [], otherVersion: undefined, copyTime: undefined };
    standbyFile(directory).write(standby);
    expect(() => parse(homeByNfsd, directory)).toThrow('cannot have a standby');
    standbyFile(directory).remove();
    expect(parse(homeByNfsd, directory).nfs.nfsdPaths).toEqual(['/home']);
  });
});

describe('a path of nfsd', () => {
  it('keeps a standby from being made', async () => {
    const { farm } = served(homeByNfsd).live.published;
    const options = { farm } as Parameters<typeof prepareStandby>[0];
    await expect(prepareStandby(options, { host: 'two', directory: farm.directory })).rejects.toThrow(
      'cannot have a standby',
    );
  });

  it.each([
    [homeByNfsd, /^nobody serves the paths of `nfsd`.*\n {2}run farm unit --install/],
    ['', /^No nodes yet/],
  ])('heads farm status while no unit serves it (%j)', async (line, start) => {
    const { directory, live, log } = served(line);
    const context = { live, only: ['nfs'], log, clock: systemClock } as unknown as ServerContext;
    const status = server.open?.(context).describe?.({ farm: 'lab', serving: true, nodes: [], unknown: [] });
    const control = createServer((_, response) => response.end(JSON.stringify(status)));
    onTestFinished(() => void control.close());
    await once(control.listen(controlSocket(directory)), 'listening');
    expect((await runCommand(await commandNamed('status'), directory, ['status'])).stdout).toMatch(start);
  });

  it('keeps its nodes from making checkpoints, which they could not restore', () => {
    const file = join(temporaryDirectory(), 'nfsd');
    const refusal = () => checkpointRefusal(fakeNode(1, { whyNoCheckpoints: whyAgentIsShutOut(file) }));
    expect(refusal()).toBeUndefined();
    writeFileSync(file, '/home\n');
    expect(refusal()?.message).toContain('no checkpoints if its node mounts /home from nfsd');
  });

  it('is mounted by NFSv4.2, and named to the agents of its nodes', () => {
    const { directory } = served(homeByNfsd);
    const { overlay } = new LiveFarm({ directory, builtinOverlays, programFiles: [], log: silentLog }).published;
    const textOf = (name: string) => {
      const body = overlay.find(({ path }) => path === name)?.body;
      return body?.kind === 'bytes' ? body.bytes.toString() : undefined;
    };
    expect(textOf('etc/fstab$$HOST=n1$$')).toMatch(
      /:\/home \/home nfs rw,vers=4\.2,.*port=2050,.*\n.*\/opt nfs ro,vers=3,/,
    );
    expect([1, 3].map((id) => textOf(`etc/farm/nfsd$$HOST=n${id}$$`))).toEqual(['/home\n', undefined]);
  });

  it("is not served by farm's own server, to old mounts or new ones", async () => {
    const { directory, live } = served(homeByNfsd);
    const views = new NodeViews(live, new Images(directory, []), systemClock, silentLog);
    onTestFinished(() => views.close());
    const n1 = ipv4('10.11.0.11');
    expect(await whenReady(() => views.mount(n1, '/home', 700))).toBeUndefined();
    expect(await whenReady(() => views.view(sharedOwner('/home'), 0, n1))).toBeUndefined();
    expect(views.sharedOwner(n1, '/opt')).toBe(sharedOwner('/opt'));
    expect(views.paths(n1)).toEqual(['/', '/opt', '/srv']);
  });

  it('is exported to the nodes that have it, with their access, and checked unless it is a file system', async () => {
    const { directory, plan } = served('nfsd: [/home, /opt]');
    await plan();
    const text = exportsText(readPlan(directory), '/top', (path) => path === '/home');
    expect(text.replace(/fsid=[1-9]\d*/g, 'fsid=N').split('\n')).toEqual([
      '/top 10.11.0.11(ro,sync,insecure,all_squash,no_subtree_check,fsid=0)',
      '/top 10.11.0.12(ro,sync,insecure,all_squash,no_subtree_check,fsid=0)',
      '/top/home 10.11.0.11(rw,sync,secure,root_squash,anonuid=65534,anongid=65534,no_subtree_check,fsid=N)',
      '/top/home 10.11.0.12(ro,sync,insecure,all_squash,anonuid=-294967296,anongid=7,no_subtree_check,fsid=N)',
      '/top/opt 10.11.0.11(ro,sync,secure,root_squash,anonuid=65534,anongid=65534,subtree_check,fsid=N)',
      '',
    ]);
    expect(new Set(text.match(/fsid=\d+/g)).size).toBe(3);
  });

  it('is exported with async if farm.yaml says so', async () => {
    const { directory, edit, plan } = served('nfsd: [/home, /opt]');
    await plan();
    await edit(`${plain.replace('path: /opt,', 'path: /opt, async: true,')}\nnfsd: [/home, /opt]`);
    const asyncLines = () => exportsText(readPlan(directory), '/top', () => true).match(/^.*,async,/gm);
    await expect.poll(asyncLines).toEqual(['/top/opt 10.11.0.11(ro,async,']);
  });

  it('is synced when the server stops, if it has async, and a failure is logged', async () => {
    const { directory, edit, errors, plan } = served('nfsd: [/home, /opt]');
    await edit(`${plain.replace('path: /opt,', 'path: /opt, async: true,')}\nnfsd: [/home, /opt]`);
    const synced: string[] = [];
    const spy = vi.spyOn(systemCalls, 'syncFileSystem').mockImplementation((fd) => {
      synced.push(readlinkSync(`/proc/self/fd/${fd}`));
      return Promise.reject(new Error('EIO, syncfs'));
    });
    onTestFinished(() => spy.mockRestore());
    await (await plan()).close();
    expect([synced, errors]).toEqual([[realpathSync(join(directory, 'shared/opt'))], ['EIO, syncfs']]);
  });

  it('is taken from a node that no longer has it', async () => {
    const { directory, edit, plan } = served(homeByNfsd);
    await plan();
    await edit(`${plain.replace('profile: guest', 'profile: bare')}\n${homeByNfsd}`);
    await expect
      .poll(() => readPlan(directory).paths[0]?.clients.map(({ address }) => address))
      .toEqual(['10.11.0.11']);
  });

  it('is withdrawn while its directory is replaced, and the status says where the files are', async () => {
    const { directory, plan } = served(homeByNfsd);
    const planner = await plan();
    const home = join(directory, 'shared/home');
    const former = join(directory, 'former');
    const clients = () => readPlan(directory).paths[0]?.clients.length;
    renameSync(home, former);
    mkdirSync(home);
    await expect.poll(clients, { timeout: 30_000 }).toBe(0);
    expect(planner.obstacles).toMatchObject([{ replaced: home, hint: expect.stringContaining('/proc/') }]);
    renameSync(former, home);
    await expect.poll(clients, { timeout: 30_000 }).toBe(2);
    expect(planner.obstacles).toEqual([]);
  });

  it('is not exported while its disk is missing', async () => {
    const { directory, errors, plan } = served(homeByNfsd);
    rmSync(join(directory, 'shared/home'), { recursive: true });
    symlinkSync(join(directory, 'disk/home'), join(directory, 'shared/home'));
    await plan();
    expect(readPlan(directory).paths).toEqual([{ path: '/home', clients: [] }]);
    expect(errors).toEqual([expect.stringContaining('which is missing')]);
  });

  it('is not exported by a restarted nfsd if its disk has gone since the server checked it', async () => {
    const { directory, plan } = served(homeByNfsd);
    await plan();
    rmSync(join(directory, 'shared/home'), { recursive: true });
    symlinkSync(join(directory, 'disk/home'), join(directory, 'shared/home'));
    await expect(new Exporter(directory).update()).rejects.toMatchObject({ code: 'disk.missing' });
  });
});

describe('a switch', () => {
  it.each([
    ['', homeByNfsd],
    [homeByNfsd, 'sealed: true'],
  ])('from %j to %j is rejected by a running server, until it is undone', async (before, after) => {
    const { live, errors, edit } = served(before);
    const { published } = live;
    await edit(`${plain}\n${after}`);
    expect(live.published).toBe(published);
    expect(errors).toEqual(['/home changes its server only with farm unit --install']);
    await edit(`${plain}\n${before}`);
    expect(live.isRejected).toBe(false);
  });

  it('is rejected too if the path was not shared in between', async () => {
    const { live, edit } = served(homeByNfsd);
    await edit(plain.replaceAll('/home', '/data'));
    expect(live.isRejected).toBe(false);
    await edit(plain);
    expect(live.isRejected).toBe(true);
  });

  /** Returns a server that starts after /home was in use with `before`, and farm.yaml was changed to `after`. */
  async function restarted(
    before: string,
    after: string,
    { hasUnit = true, consent }: { hasUnit?: boolean; consent?: string } = {},
  ): Promise<LiveFarm> {
    const { directory, live, plan, edit } = served(before);
    await (await plan()).close();
    const views = new NodeViews(live, new Images(directory, []), systemClock, silentLog);
    await whenReady(() => views.mount(ipv4('10.11.0.11'), '/home', 700));
    await views.close();
    await edit(`${plain}\n${after}`);
    if (consent !== undefined) giveConsent(parseFarm(`${plain}\n${consent}`, directory));
    const next = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog, keepsHistory: true });
    await keepServers(next, hasUnit);
    return next;
  }
  const stateOf = (live: LiveFarm) => [nfsdPaths(live.published.farm), live.isRejected];

  it.each([
    ['', homeByNfsd, []],
    [homeByNfsd, '', ['/home']],
  ])('from %j to %j is not made by a restart, and can still be undone', async (before, after, paths) => {
    const live = await restarted(before, after);
    expect(stateOf(live)).toEqual([paths, true]);
    makeSmallFarm(live.directory, [plain, before]);
    await live.reload();
    expect(stateOf(live)).toEqual([paths, false]);
  });

  it('is made by a start that farm unit --install has allowed for the same paths', async () => {
    expect(stateOf(await restarted('', homeByNfsd, { consent: homeByNfsd }))).toEqual([['/home'], false]);
    expect(stateOf(await restarted(homeByNfsd, '', { consent: '' }))).toEqual([[], false]);
    expect(stateOf(await restarted('', homeByNfsd, { consent: 'nfsd: [/opt]' }))).toEqual([[], true]);
  });

  it('needs no consent for a path that no node can have mounted', async () => {
    expect(stateOf(await restarted('', 'nfsd: [/opt]'))).toEqual([['/opt'], false]);
    expect(stateOf(await restarted(homeByNfsd, '', { hasUnit: false }))).toEqual([[], false]);
  });

  it('back keeps the server from starting until nfsd has given the path up', async () => {
    const { directory, plan } = served('nfsd: [/home, /opt]');
    await (await plan()).close();
    const run = temporaryDirectory();
    writeClaim(run, directory, ['/home', '/opt']);
    const farm = parseFarm(openUnlessStated(`${plain}\nnfsd: [/opt]`), directory);
    await expect(takePathsBack(farm, run, silentLog, 0)).rejects.toThrow('nfsd still serves /home');
    expect(pathsOf(readPlan(directory))).toEqual(['/opt']);
    const taken = takePathsBack(parseFarm(plain, directory), run, silentLog);
    writeClaim(run, directory, []);
    expect(await taken).toEqual(['/opt']);
    expect(existsSync(planFile(directory))).toBe(false);
  });

  it("waits for neither another farm's nfsd nor a damaged plan", async () => {
    const { directory, live, log, errors } = served();
    const run = temporaryDirectory();
    writeClaim(run, run, ['/home']);
    writeFileSync(planFile(directory), '{');
    expect(await takePathsBack(live.published.farm, run, log, 0)).toEqual([]);
    expect(errors).toEqual([expect.stringContaining('nfsd.json is damaged')]);
  });
});

describe('the machine', () => {
  const fit: Machine = {
    isRoot: true,
    isContainer: false,
    hasPackage: true,
    isServiceMasked: true,
    hasForeignNfsd: false,
  };

  it.each<[Partial<Machine>, string]>([
    [{ isRoot: false }, 'only root'],
    [{ isContainer: true }, 'is a container'],
    [{ hasPackage: false }, 'needs the package'],
    [{ isServiceMasked: false }, 'nfs-server.service can start or stop it'],
    [{ hasForeignNfsd: true }, 'this one is in use'],
  ])('is refused with %j', (difference, reason) => {
    expect(machineObstacle(fit)).toBeUndefined();
    expect(machineObstacle({ ...fit, ...difference })?.message).toContain(reason);
  });

  it('keeps its exports if farm nfsd is run by hand', async () => {
    const { stderr, status } = await runCommand(nfsdCommand(), served(homeByNfsd).directory, ['nfsd']);
    expect([stderr, status]).toEqual([expect.stringContaining('runs only as farm-nfsd.service'), 2]);
  });
});
