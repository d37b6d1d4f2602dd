// Disks are mounted, unplugged and replaced under a running server, while a node keeps its files open. Needs root.
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { statusNumbers } from '../../../src/protocols/nfs/status.ts';
import { MountingFarm, soon } from '../support/mounting-farm.ts';

const { OK, JUKEBOX, STALE } = statusNumbers;
const unstable = 0;
const fileSync = 2;

let farm: MountingFarm;

beforeEach(async () => {
  farm = new MountingFarm();
  await farm.build();
});
afterEach(() => farm.remove());

/** Saves `ann/thesis` in a mount, and returns its handle. */
async function saveThesis(path: string): Promise<Buffer> {
  const none = Buffer.alloc(0);
  const root = (await farm.nfs.mount(path)).handle ?? none;
  const home = (await farm.nfs.mkdir(root, 'ann', { mode: 0o755 })).handle ?? none;
  const file = (await farm.nfs.create(home, 'thesis', { mode: 0o644 })).handle ?? none;
  expect(await write(file, 'first')).toBe(OK);
  return file;
}

async function write(file: Buffer, text: string): Promise<number> {
  return (await farm.nfs.write(file, 0, Buffer.from(text), fileSync)).status;
}

/** Sends the write again until it succeeds, as Linux does. */
async function writeUntilDone(file: Buffer, text: string): Promise<void> {
  await expect.poll(() => write(file, text), soon).toBe(OK);
}

async function read(file: Buffer): Promise<string | undefined> {
  return (await farm.nfs.read(file, 0, 100)).data?.toString();
}

/** Runs the command at the end of a problem's hint. */
async function followHint(reason: RegExp): Promise<void> {
  const hint = (await farm.problem(reason))?.hint ?? '';
  await farm.sh(hint.slice(hint.lastIndexOf(': ') + 2));
}

describe('a shared path', () => {
  const thesis = 'cat lab/shared/home/ann/thesis';

  it('moves to each complete copy, and open files stay open', async () => {
    await farm.serve();
    const file = await saveThesis('/home');
    const replacements = {
      renamed: 'cp -a lab/shared/home copy; mv lab/shared/home former; mv copy lab/shared/home',
      linked: 'cp -a lab/shared/home one; mv lab/shared/home former2; ln -s ../../one lab/shared/home',
      repointed: 'cp -a one two; ln -sfn ../../two lab/shared/home',
      'under a parent': 'disk all; cp -aL lab/shared/home all; mount --bind all lab/shared',
      'under a new disk': 'disk larger; cp -a lab/shared/home/. larger; mount --bind larger lab/shared/home',
    };
    for (const [text, script] of Object.entries(replacements)) {
      const { verifier } = await farm.nfs.write(file, 0, Buffer.from('draft'), unstable);
      await farm.sh(script);
      await writeUntilDone(file, text);
      expect(await farm.sh(thesis)).toMatch(new RegExp(`^${text}`));
      expect((await farm.nfs.commit(file)).verifier).not.toEqual(verifier);
    }
    await farm.expectNoProblems();
    await farm.stop();
    await farm.serve();
    expect(await read(file)).toBe('under a new disk');
  });

  it("does not lead a file's handle to its other name in a copy without hard links", async () => {
    await farm.serve();
    const file = await saveThesis('/home');
    await farm.sh(`ln lab/shared/home/ann/thesis lab/shared/home/ann/version1
      disk larger; cp -a --no-preserve=links lab/shared/home/. larger; mount --bind larger lab/shared/home`);
    await expect.poll(() => write(file, 'wrong'), soon).toBe(STALE);
    expect(await farm.sh('cat larger/ann/thesis larger/ann/version1')).toBe('firstfirst');
    const { handle: root = file } = await farm.nfs.mount('/home');
    const { handle: home = file } = await farm.nfs.lookup(root, 'ann');
    expect(await read((await farm.nfs.lookup(home, 'thesis')).handle ?? file)).toBe('first');
  });

  it('takes no changes on an empty disk or an older copy, and says where the saved files are', async () => {
    await farm.serve();
    const file = await saveThesis('/home');
    await farm.sh('disk empty; disk older; cp -a lab/shared/home/. older');
    expect(await write(file, 'later')).toBe(OK);

    await farm.sh('mount --bind empty lab/shared/home');
    expect([await write(file, 'wrong'), await read(file)]).toEqual([JUKEBOX, 'later']);
    await farm.problem(/^shared\/home was replaced .* lacks ann,/);
    await farm.sh('umount lab/shared/home');
    await farm.expectNoProblems();

    await farm.sh('mount --bind older lab/shared/home');
    await farm.problem(/lacks ann\/thesis,/);
    expect(await farm.sh('curl -s --noproxy "*" http://10.11.0.1/status')).toMatch(/lacks a file,/);
    await followHint(/lacks ann\/thesis,/);
    await farm.expectNoProblems();
    expect([await read(file), await farm.sh(thesis), await farm.sh('ls empty')]).toEqual([
      'later',
      'later',
      'lost+found\n',
    ]);
  });

  it('does not take an older copy after a restart, until it has all files or their loss is accepted', async () => {
    await farm.serve();
    const file = await saveThesis('/home');
    const restartOnOlderCopy = async (name: string): Promise<void> => {
      await farm.sh(`cd lab/shared; cp -a home older; mkdir home/${name}; echo text >home/${name}/newest
        mv home ../../${name}; mv older home`);
      await farm.stop();
      await farm.serve();
      await expect.poll(() => write(file, 'wrong'), soon).toBe(JUKEBOX);
      expect((await farm.problem(/shared\/home was replaced/))?.hint).toContain(`${name}/newest`);
    };
    await restartOnOlderCopy('bob');
    expect(await farm.sh('curl -s --noproxy "*" http://10.11.0.1/status')).not.toContain('newest');
    await farm.sh('mkdir lab/shared/home/bob');
    expect(await farm.sh('farm doctor || true')).toContain('it lacks bob/newest;');
    await farm.sh('cp -a bob/bob/newest lab/shared/home/bob');
    await farm.expectNoProblems();

    await restartOnOlderCopy('eve');
    expect(await farm.sh('farm accept-loss shared/home')).toContain('  eve/newest');
    await farm.expectNoProblems();
    expect([(await farm.nfs.mount('/home')).status, await farm.sh(thesis)]).toEqual([OK, 'first']);
  });

  it('waits while its disk is unmounted or has failed, and goes on when that is back', async () => {
    await farm.sh('disk homes; umount homes; mount -o loop homes.img lab/shared/home');
    await farm.serve();
    const file = await saveThesis('/home');
    await farm.sh('umount --lazy lab/shared/home');
    expect(await write(file, 'wrong')).toBe(JUKEBOX);
    await farm.sh('mount -o loop homes.img lab/shared/home');
    await writeUntilDone(file, 'again');

    await farm.sh('unplug lab/shared/home');
    expect(await write(file, 'wrong')).not.toBe(OK);
    await farm.problem(/^the disk with shared\/home gives I\/O errors/);
    await farm.sh('umount --lazy lab/shared/home');
    await farm.problem(/^the disk of shared\/home has failed/);
    // The server has let go of the disk.
    await expect.poll(() => farm.sh('losetup --associated homes.img'), soon).toBe('');
    await farm.sh('mount -o loop homes.img lab/shared/home');
    await writeUntilDone(file, 'final');
    expect(await farm.sh(thesis)).toBe('final');
    await farm.expectNoProblems();
  });

  it('refuses changes below a disk that is mounted inside it', async () => {
    await farm.serve();
    const file = await saveThesis('/home');
    await farm.sh(
      'mkdir -p lab/shared/home/.zfs/snapshot; cd lab/shared/home/.zfs/snapshot; mkdir daily; mount -t tmpfs none daily',
    );
    await farm.sh('disk own; cp -a lab/shared/home/ann/. own; mount --bind own lab/shared/home/ann');
    expect(await write(file, 'wrong')).toBe(STALE);
    await followHint(/^a disk was mounted over shared\/home\/ann /);
    await farm.expectNoProblems();
    expect(await read(file)).toBe('first');
    await farm.sh('mv lab/shared/home/ann lab/shared/home/anna');
    expect(await write(file, 'moved')).toBe(OK);
  });
});

describe('a private tree', () => {
  it.each(['state/private', 'state/private/n1'])(
    'waits on an older copy of %s until that is complete',
    async (part) => {
      await farm.serve();
      const file = await saveThesis(farm.bootPath);
      await farm.sh(`disk older; cp -a lab/${part}/. older`);
      expect(await write(file, 'later')).toBe(OK);
      await farm.sh(`mount --bind older lab/${part}`);
      expect(await write(file, 'wrong')).toBe(JUKEBOX);
      await expect(farm.sh('farm private wipe n1 --yes --force')).rejects.toThrow(
        /could not carry out|is mounted on|was replaced/,
      );
      await expect(farm.sh('farm private revert n1 /etc')).rejects.toThrow(/was replaced/);
      await followHint(new RegExp(`^${part} was replaced .* lacks `));
      await expect.poll(() => read(file), soon).toBe('later');
      await writeUntilDone(file, 'final');
      await farm.expectNoProblems();
      expect(await farm.sh('grep -rl final older')).toMatch(/content/);
    },
  );

  it.each(['state', 'state/private/n1'])('keeps the server from starting on an older copy of %s', async (part) => {
    await farm.serve();
    const file = await saveThesis(farm.bootPath);
    await farm.sh(`cp -a lab/${part} older`);
    expect(await write(file, 'later')).toBe(OK);
    await farm.sh(`mount --bind older lab/${part}`);
    await farm.stop();
    await expect(farm.sh('farm serve --only nfs')).rejects.toThrow(/farm accept-loss state\/private/);
    await farm.sh(`umount lab/${part}`);
    await farm.serve();
    expect(await read(file)).toBe('later');
  });

  it('goes on when its disk has failed and returns as another device', async () => {
    await farm.sh('disk trees; umount trees; mount -o loop trees.img lab/state/private');
    await farm.serve();
    const file = await saveThesis(farm.bootPath);
    await farm.sh('unplug lab/state/private');
    expect(await write(file, 'wrong')).not.toBe(OK);
    await farm.problem(/^the disk with state\/private gives I\/O errors/);
    await farm.sh('umount --lazy lab/state/private');
    await farm.problem(/^the disk of state\/private has failed/);
    await farm.sh('cp trees.img back.img; mount -o loop back.img lab/state/private');
    await expect.poll(() => read(file), soon).toBe('first');
    await farm.expectNoProblems();
  });

  it('on a remote disk that hangs does not hold up a shared path, and is still checked', async () => {
    await farm.sh('mkdir trees; bindfs -f trees lab/state/private >/dev/null 2>&1 & echo $! >bindfs.pid');
    try {
      await expect.poll(() => farm.sh('findmnt -no FSTYPE lab/state/private || true'), soon).toMatch(/fuse/);
      await farm.serve();
      const file = await saveThesis(farm.bootPath);
      // The kernel trusts its cache of a FUSE directory for a second.
      await farm.sh(
        'kill -STOP $(cat bindfs.pid); while timeout -s KILL 1 stat lab/state/private >/dev/null; do sleep 0.2; done',
      );
      expect(await read(await saveThesis('/home'))).toBe('first');
      await farm.sh('kill -CONT $(cat bindfs.pid); mkdir empty; mount --bind empty lab/state/private');
      expect(await write(file, 'wrong')).toBe(JUKEBOX);
    } finally {
      await farm.sh('kill -KILL $(cat bindfs.pid)');
    }
  });

  it('waits for a restart if all of state is replaced, which farm status can still say', async () => {
    await farm.serve();
    const file = await saveThesis(farm.bootPath);
    await farm.sh('disk older; cp -a lab/state/. older');
    expect(await write(file, 'later')).toBe(OK);
    await farm.sh('mount --bind older lab/state');
    expect(await write(file, 'wrong')).toBe(JUKEBOX);
    await followHint(/lab\/state was replaced .* restart the server/);
    await farm.stop();
    await farm.serve();
    expect(await read(file)).toBe('later');
  });
});

it('an empty disk over the images is named, and no change is confirmed while a copy hides the whole farm', async () => {
  await farm.serve();
  await farm.sh('disk empty; mount --bind empty lab/images');
  await farm.problem(/^images was replaced .* lacks debian-13,/);
  await farm.sh('umount lab/images');
  await farm.expectNoProblems();

  const files = [await saveThesis('/home'), await saveThesis(farm.bootPath)];
  await farm.sh('disk all; cp -a lab/. all; mount --bind all lab');
  for (const file of files) expect(await write(file, 'wrong')).toBe(JUKEBOX);
  await expect.poll(() => farm.sh('farm status'), soon).toMatch(/lab was replaced .* restart the server/);
  await farm.sh('umount --lazy lab');
  for (const file of files) await writeUntilDone(file, 'again');
  await farm.expectNoProblems();
});
