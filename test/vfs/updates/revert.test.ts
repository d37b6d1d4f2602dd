// Reverts of packages and accounts: which files they take, how they wait for a boot, and how they are undone.
import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { FarmError } from '../../../src/base/errors.ts';
import { runToCompletion } from '../../../src/base/steps.ts';
import { TreeError } from '../../../src/vfs/tree.ts';
import { previewBoot } from '../../../src/vfs/updates/waiting.ts';
import { propertyRuns } from '../../support/property-seed.ts';
import { imageOf, type Layout, parentOf, TestNode } from './node.ts';

let node: TestNode;
afterEach(() => node.close());

const hourMs = 3_600_000;
const status = '/var/lib/dpkg/status';
const account = '/etc/pam.d/common-account';
const module = '/usr/lib/security/pam_krb5.so';
const md5 = (text: string) => createHash('md5').update(text).digest('hex');

const image = (version: string, more: Layout = {}): Layout => ({
  [status]: `Package: cups\nVersion: ${version}\nConffiles:\n /etc/cupsd.conf ${md5('default')}\n`,
  '/var/lib/dpkg/info/cups.list': '/usr/bin/cupsd\n/etc/cupsd.conf\n',
  '/usr/bin/cupsd': version,
  '/usr/lib/security/pam_unix.so': 'code',
  '/etc/cupsd.conf': 'default',
  '/etc/motd': version,
  '/etc/passwd': 'root:x:0:0::/root:/bin/sh\n',
  '/etc/shells': '/bin/sh\n',
  '/etc/nsswitch.conf': 'passwd: files\nhosts: files\n',
  [account]: 'account required pam_unix.so\n',
  ...more,
});

async function put(files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    if (!node.has(parentOf(path))) await node.mkdir(parentOf(path));
    await (text.startsWith('-> ') ? node.symlink(path, text.slice(3)) : node.replace(path, text));
  }
}

/** Writes in dpkg's order, an hour away from everything else. */
async function install(name: string, files: Record<string, string>, byScript: Record<string, string> = {}) {
  node.nowMs += hourMs;
  await put(files);
  const info = `/var/lib/dpkg/info/${name}`;
  const sums = Object.entries(files).map(([path, text]) => `${md5(text)}  ${path.slice(1)}\n`);
  await put({ [`${info}.list`]: Object.keys(files).join('\n'), [`${info}.md5sums`]: sums.join(''), ...byScript });
  await put({ [status]: `${await node.text(status)}\nPackage: ${name}\n` });
  node.nowMs += hourMs;
}

const tryKerberos = () =>
  install('krb5', { [module]: 'code' }, { [account]: 'account required pam_unix.so\naccount required pam_krb5.so\n' });

async function visible(): Promise<Record<string, unknown>> {
  return Object.fromEntries([...(await node.items())].filter(([path]) => !path.startsWith('/.farm-discarded')));
}

const preview = () => runToCompletion(previewBoot(node.store.root));
const codeOf = (work: Promise<unknown>) => work.then(String, (error: FarmError) => error.code);

describe('with its packages, a revert takes', () => {
  const tool = {
    '/usr/bin/zsh': 'code',
    '/usr/lib/libnss_mdns.so.2': 'code',
    '/usr/lib/zsh.service': 'unit',
    '/usr/lib/a (name=odd)': 'key',
  };

  it.each([
    ['/etc/shells', '/bin/sh\n/usr/bin/zsh\n'],
    ['/etc/nsswitch.conf', 'passwd: files\nhosts: files mdns\n'],
    ['/etc/apt/hook', '# calls the shell\nDPkg::Post-Invoke { "/usr/bin/zsh -c true"; };\n'],
    ['/etc/wants/zsh.service', '-> ../../usr/lib/zsh.service'],
    ['/etc/wants/odd.pem', '-> /usr/lib/a (name=odd)'],
    ['/usr/lib/generated.cache', 'an index'],
  ])('what a script has written to %s', async (path, text) => {
    node = await TestNode.booted(image('1'));
    const clean = await visible();
    await install('zsh', tool, { [path]: text });
    await install('other', { '/usr/bin/other': 'code' });
    const { paths, left } = await node.revert('/var/lib/dpkg');
    expect([paths.includes(path), left]).toEqual([true, undefined]);
    await node.boot();
    expect(await visible()).toEqual(clean);
  });

  it.each([
    ['/etc/shells', '/bin/sh\n/usr/bin/zsh\n'],
    ['/etc/cron.d/mine', '0 * * * * root /usr/bin/zsh\n'],
    ['/usr/bin/mine', 'a script'],
    ['/usr/lib/zsh.service', 'an edited unit'],
  ])('nothing that somebody wrote to %s at another time, and names it', async (path, text) => {
    node = await TestNode.booted(image('1'));
    await install('zsh', tool);
    await put({ [path]: text });
    await install('other', { '/usr/bin/other': 'code' });
    expect((await node.revert('/var/lib/dpkg')).left).toEqual([path]);
    await node.boot();
    expect([await node.text(path), node.has('/usr/bin/zsh')]).toEqual([text, false]);
  });

  it('no file in which a script and somebody else have written', async () => {
    node = await TestNode.booted(image('1'));
    await install('zsh', tool, { '/etc/shells': '/bin/sh\n/opt/mine\n/usr/bin/zsh\n' });
    expect((await node.revert('/var/lib/dpkg')).left).toEqual(['/etc/shells']);
  });

  it.each([
    [account, 'account required pam_unix.so mine\naccount required pam_krb5.so\n'],
    ['/etc/passwd', 'root:x:0:0::/root:/usr/bin/zsh\n'],
    ['/etc/ssh/sshd_config', 'ForceCommand /usr/bin/zsh\n'],
  ])('even an edited %s, if nobody could log in with it', async (path, text) => {
    node = await TestNode.booted(image('1'));
    const clean = await visible();
    await install('zsh', { ...tool, [module]: 'code' });
    await put({ [path]: text });
    await node.revert('/var/lib/dpkg');
    await node.boot();
    expect(await visible()).toEqual(clean);
  });

  it("the mask that a package's removal has put on its unit", async () => {
    const unit = '/usr/lib/systemd/system/cups.service';
    const mask = '/etc/systemd/system/cups.service';
    node = await TestNode.booted(
      image('1', { [unit]: 'unit', '/var/lib/dpkg/info/cups.list': unit, '/etc/systemd': {} }),
    );
    await node.remove(unit);
    await install('cups', {}, { [mask]: '-> /dev/null' });
    expect((await node.revert('/var/lib/dpkg')).paths).toEqual(expect.arrayContaining([unit, mask]));
  });

  it('no setting whose module the next image has too', async () => {
    node = await TestNode.booted(image('1'));
    await tryKerberos();
    const next = imageOf(image('2', { [module]: 'newer code' }));
    expect((await node.revertConflicts('', next)).left).toEqual([account]);
  });

  it("with rpm, what it has unpacked into /usr in any run, and nothing that is the node's alone", async () => {
    const rpm = '/var/lib/rpm/rpmdb.sqlite';
    node = await TestNode.booted({ [rpm]: '1', '/usr/bin/gone': '1', '/usr/local': {}, [account]: '' });
    await put({ '/usr/local/mine': 'mine', '/usr/bin/tool': 'code' });
    await node.change('/usr/bin/tool', { mtime: { seconds: 1_700_000_000, nanoseconds: 0 } });
    await node.remove('/usr/bin/gone');
    await put({ [rpm]: '2', '/usr/bin/cache': 'of a script' });
    node.nowMs += hourMs;
    await put({ '/usr/bin/mine': 'mine' });
    node.nowMs += hourMs;
    await put({ '/usr/bin/pam_sss.so': 'code', [rpm]: '3' });
    node.nowMs += hourMs;
    await put({ [account]: 'account required pam_sss.so' });
    expect(await node.revert('/var/lib/rpm')).toMatchObject({
      paths: [account, '/usr/bin/cache', '/usr/bin/gone', '/usr/bin/pam_sss.so', '/usr/bin/tool', rpm],
      left: ['/usr/bin/mine'],
    });
  });
});

describe('a revert of single files', () => {
  it('takes the settings with it that need them for logins', async () => {
    node = await TestNode.booted(image('1'));
    await tryKerberos();
    expect(await node.revert(module)).toMatchObject({ paths: [account, module] });
    expect(await node.text(account)).not.toContain('krb5');
  });

  it("is refused if the image's settings need a module that the node has removed", async () => {
    node = await TestNode.booted(image('1'));
    await put({ [account]: 'account required pam_permit.so\n' });
    await node.remove('/usr/lib/security/pam_unix.so');
    expect(await codeOf(node.revert(account))).toBe('private.lockout');
    expect((await node.revert(account, '/usr/lib/security/pam_unix.so')).paths).toHaveLength(2);
  });

  it('is refused if only the settings of the next image need it', async () => {
    node = await TestNode.booted(image('1', { [module]: 'code' }));
    await put({ [account]: 'account required pam_permit.so\n' });
    await node.remove(module);
    const next = (setting: string) => imageOf(image('1', { [module]: 'code', [account]: setting }));
    expect(await codeOf(node.revertConflicts('', next('account required pam_krb5.so\n')))).toBe('private.lockout');
    expect((await node.revertConflicts('', next('account requisite pam_unix.so\n'))).paths).toEqual([account]);
  });
});

describe('a waiting revert', () => {
  async function wait(): Promise<Record<string, unknown>> {
    node = await TestNode.booted(image('1'));
    await tryKerberos();
    await put({ '/etc/motd': 'mine' });
    const before = await visible();
    expect(await node.revertConflicts('', imageOf(image('2')))).toMatchObject({ waiting: true, keptIn: undefined });
    return before;
  }

  it('changes nothing before the boot, outlasts a crash, and holds for an image that was built since', async () => {
    const before = await wait();
    await node.open();
    expect(await visible()).toEqual(before);
    await node.boot(imageOf(image('3')));
    expect([await node.text('/etc/motd'), node.has(module), node.conflicts(), preview()]).toEqual([
      '3',
      false,
      [],
      undefined,
    ]);
  });

  it('leaves a file that the node has edited since', async () => {
    await wait();
    await node.write('/etc/motd', 'more');
    await node.boot(imageOf(image('2')));
    expect([node.has(module), node.conflicts()]).toEqual([false, ['/etc/motd changed changed']]);
  });

  it.each([
    [status, () => install('other', { '/usr/bin/other': 'code' })],
    [account, () => node.write(account, 'account requisite pam_krb5.so\n')],
  ])('does nothing if %s has changed since, until it is repeated', async (path, change) => {
    await wait();
    await change();
    const before = await visible();
    await node.boot();
    expect([await visible(), preview()]).toEqual([before, expect.objectContaining({ hasLapsed: true, left: [path] })]);
    await node.revert('/var/lib/dpkg');
    await node.boot();
    expect([node.has(module), preview()]).toEqual([false, undefined]);
  });

  it('does nothing if the booted image would need a file that was not shown', async () => {
    node = await TestNode.booted(image('1'));
    await tryKerberos();
    await node.revertConflicts('', imageOf(image('2', { [module]: 'code' })));
    await node.boot(imageOf(image('3')));
    expect([node.has(module), preview()?.left]).toEqual([true, [account]]);
  });

  it('is joined by another, and cannot be kept before it is cancelled', async () => {
    const before = await wait();
    await put({ '/etc/group': 'mine' });
    expect((await node.revert('/etc/group')).paths).toEqual(expect.arrayContaining(['/etc/group', module]));
    expect(await codeOf(node.keep('', imageOf(image('2'))))).toBe('private.waiting');
    expect(await node.undo()).toMatchObject({ cancelled: 'revert' });
    await node.boot();
    expect(await visible()).toMatchObject(before);
  });

  const record = '/.farm-discarded-at-boot';
  const deletion = (more: object) => JSON.stringify({ undo: [{ path: '/etc/shells', was: 'deletion', ...more }] });

  it.each<[string, (text: string) => Promise<void>]>([
    ['cut', (text) => node.write(record, text.slice(0, -1))],
    ['edited', (text) => node.write(record, text.replaceAll('/etc/motd', '/etc/mote'))],
    ['replaced', () => node.replace(record, deletion({}))],
    ['put a fraction into', () => node.write(record, deletion({ origin: { digest: '?', mode: 0.5 } }))],
    ['made a terabyte of', () => node.change(record, { size: 2 ** 40 })],
    ['made a directory of', () => node.remove(record).then(() => node.mkdir(record))],
    ['made a symlink of', () => node.remove(record).then(() => node.symlink(record, '/etc/passwd'))],
  ])('does nothing if the node has %s its record', async (_how, damage) => {
    const before = await wait();
    await damage((await node.text(record)) ?? '');
    await node.boot();
    await node.open();
    expect(preview()?.left).toEqual([record]);
    await node.undo();
    expect([await visible(), preview()]).toEqual([before, undefined]);
  });
});

describe('an undo', () => {
  it('puts back packages, deletions and owners at a boot, under the ids of the restored accounts', async () => {
    const passwd = (id: number) => `root:x:0:0::/root:/bin/sh\ndb:x:${id}:1::/:\n`;
    const next = imageOf(image('2', { '/etc/passwd': passwd(106), '/srv': { mode: 0o750 } }));
    node = await TestNode.booted(image('1', { '/srv': {} }));
    await tryKerberos();
    await put({ '/etc/passwd': passwd(105) });
    await node.write('/data', 'data', { uid: 105 });
    await node.change('/srv', { uid: 105, mode: 0o700 });
    await node.remove('/etc/motd');
    await node.boot(next);
    const before = [await visible(), node.conflicts()];
    await node.revertConflicts();
    await node.boot();
    expect([await node.item('/data'), await node.item('/srv')]).toMatchObject([{ uid: 106 }, { uid: 0, mode: 0o750 }]);
    expect(await node.undo()).toMatchObject({ waiting: true });
    expect(node.has(module)).toBe(false);
    await node.boot();
    expect([await visible(), node.conflicts()]).toEqual(before);
    expect((await node.undo()).paths).toEqual([]);
  });

  it('leaves a file with an account that the revert removed, although the image gives its id to another', async () => {
    const passwd = (...accounts: string[]) => accounts.map((each) => `${each}:1::/:\n`).join('');
    node = await TestNode.booted({ '/etc/passwd': passwd('web:x:105') });
    await put({ '/etc/passwd': passwd('db:x:105', 'web:x:107') });
    await node.write('/etc/db.key', 'secret', { uid: 105 });
    await node.revert('/etc');
    await node.boot();
    await node.undo();
    await node.boot();
    expect([(await node.item('/etc/db.key')).uid, node.conflicts()]).toEqual([105, []]);
  });

  it.each(['', '-1', '99999999999999999999'])('gives the old id if the account now has the id "%s"', async (id) => {
    node = await TestNode.booted(image('1', { '/srv': {} }));
    await put({ '/etc/passwd': 'db:x:105:1::/:\n' });
    await node.change('/srv', { uid: 105 });
    await node.revert('/srv');
    await put({ '/etc/passwd': `db:x:${id}:1::/:\n` });
    await node.undo();
    await node.open();
    expect((await node.item('/srv')).uid).toBe(105);
  });

  it('leaves what the node has written since, and happens once', async () => {
    node = await TestNode.booted(image('1'));
    await put({ '/etc/motd': 'mine', '/etc/shells': 'mine' });
    await node.revert('/etc');
    await node.write('/etc/motd', 'newer');
    expect(await node.undo()).toMatchObject({ paths: ['/etc/shells'], left: ['/etc/motd'] });
    expect([await node.text('/etc/motd'), await node.text('/etc/shells')]).toEqual(['newer', 'mine']);
    expect((await node.undo()).paths).toEqual([]);
  });

  it('covers only the last revert, but the modes that an earlier one took stay on record', async () => {
    node = await TestNode.booted(image('1'));
    await node.change('/etc/motd', { mode: 0o600 });
    await put({ '/etc/shells': 'mine' });
    await node.revert('/etc/motd');
    await node.revert('/etc/shells');
    expect((await node.undo()).paths).toEqual(['/etc/shells']);
    const earlier = node.paths('/.farm-discarded').find((path) => path.includes('/earlier-revert-')) ?? '';
    expect(JSON.parse((await node.text(earlier)) ?? '').taken).toMatchObject([
      { path: '/etc/motd', values: { mode: 0o600 } },
    ]);
  });

  it('is refused once the node has installed other packages', async () => {
    node = await TestNode.booted(image('1'));
    await tryKerberos();
    await node.revert('/var/lib/dpkg');
    await node.boot();
    await install('other', { '/usr/bin/other': 'code' });
    expect(await codeOf(node.undo())).toBe('private.overtaken');
  });

  it('restores any tree, and the revert before it changes only the files that it names', async () => {
    const path = fc.constantFrom('/a', '/b', '/d', '/d/a', '/d/e', '/d/e/a', '/n', '/n/a');
    const deed = fc.constantFrom('write', 'replace', 'mkdir', 'remove', 'rename', 'link', 'chmod', 'chown');
    const layout = (text: string) => ({ '/a': text, '/b': 'b', '/d/a': text, '/d/e/a': 'e' });
    const act = ([what, at, to]: readonly [string, string, string], text: string): Promise<void> => {
      if (what === 'write' || what === 'replace') return node[what](at, text);
      if (what === 'mkdir' || what === 'remove') return node[what](at);
      if (what === 'rename' || what === 'link') return node[what](at, to);
      return node.change(at, what === 'chmod' ? { mode: 0o700 } : { uid: 1000 });
    };
    const ignoring = (kind: typeof TreeError | typeof FarmError) => (error: unknown) => {
      if (!(error instanceof kind)) throw error;
    };
    await fc.assert(
      fc.property(fc.array(fc.tuple(deed, path, path), { minLength: 3 }), path, async (deeds, top) => {
        await node?.close();
        node = await TestNode.booted(layout('one'));
        for (const [count, each] of deeds.entries())
          await (async () => act(each, `own ${count}`))().catch(ignoring(TreeError));
        await node.boot(imageOf(layout('two')));
        const before = await visible();
        const conflicts = node.conflicts();
        const reverted = await node.revert(top === '/n/a' ? '/' : top).catch(ignoring(FarmError));
        const named = reverted?.files ?? reverted?.paths ?? [];
        const after = await visible();
        const changed = Object.keys(before).filter((at) => JSON.stringify(before[at]) !== JSON.stringify(after[at]));
        expect(named).toEqual(expect.arrayContaining(changed));
        await node.undo();
        await node.open();
        expect([await visible(), node.conflicts()]).toEqual([before, conflicts]);
      }),
      { numRuns: propertyRuns(25) },
    );
  }, 600_000);
});
