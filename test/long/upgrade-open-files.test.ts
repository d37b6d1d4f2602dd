// Upgrades a running farm from 0.4.0, built from git, whose private trees the new server must convert. Its nodes keep
// every kind of file open, and go on writing. Needs root.
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { ReleasedLab } from './upgrade/released-lab.ts';

const names = ['n1', 'n2'];
const lab = new ReleasedLab('c195cb62', names);
const { farm, on, reboot, versionsInCluster } = lab;
const forgetCaches = 'sync; echo 3 >/proc/sys/vm/drop_caches';

/** Descriptors 3 to 7: a shared file, a new one, a changed one of the image, a renamed one and a deleted one. */
const openFiles = (node: string): string =>
  `exec 3>/home/${node} 4>/srv/new 5>/etc/issue.net 6>/srv/first 7>/srv/gone 8</srv/gone 9</usr/bin/perl; flock 3; ` +
  'mv /srv/first /srv/renamed; ln /srv/new /srv/link; rm /srv/gone';
const append = (word: string): string => `for f in 3 4 5 6 7; do echo ${word} >&$f; done`;

describe('an upgrade from 0.4.0', { timeout: 1_800_000 }, () => {
  const words: string[] = [];

  async function expectFilesToWork(word: string): Promise<void> {
    words.push(word);
    for (const node of names) {
      const paths = `/home/${node} /srv/new /srv/link /etc/issue.net /srv/renamed /proc/$$/fd/8`;
      const read = await on(node, `${append(word)}; ${forgetCaches}; for f in ${paths}; do echo $(cat $f); done`);
      expect(read.split('\n')).toEqual(Array(6).fill(words.join(' ')));
      expect(await on(node, 'cmp /proc/$$/fd/9 /usr/bin/perl && echo same')).toBe('same');
      await on(
        node,
        'N=$(wc -l </srv/count); until [ $(wc -l </srv/count) -gt $((N + 3)) ]; do kill -0 $P || break; sleep 1; done',
      );
      expect(await on(node, 'cat /run/said; kill -0 $P && echo runs')).toBe('runs');
    }
    expect(await on('n2', 'flock -n /home/n1 echo free || echo held')).toBe('held');
    expect(await on('n1', 'cat /hpc/jobs/$P/where')).toBe('2');
  }

  beforeAll(() => lab.start(), 1_800_000);
  afterAll(() => lab.down());

  it('begins with open files, and a writer on each node of which one has moved', async () => {
    expect(await versionsInCluster()).toEqual(['0.4.0', '0.4.0']);
    for (const node of names) await on(node, 'until mountpoint -q /home; do sleep 1; done; ls /home');
    copyFileSync(join(import.meta.dirname, 'upgrade/writer.pl'), join(lab.directory, 'shared/home/writer.pl'));
    for (const node of names) {
      await on(
        node,
        `until [ -e /home/writer.pl ]; do sleep 1; done; nomig perl /home/writer.pl /srv/count /home/count-${node} >/run/said 2>&1 & P=$!`,
      );
      await on(node, `until [ -s /srv/count ]; do sleep 1; done; ${openFiles(node)}`);
    }
    await on('n1', 'migrate $P 2');
    await expectFilesToWork('old');
  });

  it('keeps them all under the new server', async () => {
    lab.installCurrent();
    await lab.restartServer('SIGTERM');
    await expectFilesToWork('converted');
  });

  it('keeps them when that server is killed', async () => {
    await lab.restartServer('SIGKILL');
    await expectFilesToWork('replayed');
  });

  it('keeps the moved writer under new agents, which can move it again', async () => {
    for (const node of names)
      await on(
        node,
        `until grep -qF '"${manifest.version}"' /usr/lib/farm/farm-agent.mjs; do sleep 2; done; systemctl restart farm-agent`,
      );
    expect(await versionsInCluster(Date.now())).toEqual([manifest.version, manifest.version]);
    await expectFilesToWork('agents');
    expect(await on('n1', 'migrate $P home && cat /hpc/jobs/$P/where && migrate $P 2')).toBe('0');
    await expectFilesToWork('moved');
  });

  it('ends the writers with every line written once', async () => {
    for (const node of names) {
      const check = `seq $(wc -l </srv/count) | cmp - /srv/count && cmp /srv/count /home/count-${node} && echo whole`;
      expect(await on(node, `touch /tmp/enough; wait $P; echo $?; ${forgetCaches}; ${check}`)).toBe('0\nwhole');
    }
  });

  it("boots the old image with the node's files, of which none hides an update", async () => {
    await reboot('n2');
    expect(await on('n2', 'echo $(cat /etc/issue.net); ls /srv')).toMatch(
      new RegExp(`^${words.join(' ')}\\ncount\\s+link\\s+new\\s+renamed$`),
    );
    expect(farm('private', 'conflicts')).not.toContain('/etc/issue.net');
  });
});
