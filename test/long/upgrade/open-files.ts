// Keeps every kind of file open on n1 and n2 of a lab, with a lock and a writer on each. n1's writer runs on n2.
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { forgetCaches, type ReleasedLab } from './released-lab.ts';

const nodes = ['n1', 'n2'];

/** Descriptors 3 to 7: a shared file, a new one, a changed one of the image, a renamed one and a deleted one. */
const openFiles = (node: string): string =>
  `exec 3>/home/${node} 4>/srv/new 5>/etc/issue.net 6>/srv/first 7>/srv/gone 8</srv/gone 9</usr/bin/perl; flock 3; ` +
  'mv /srv/first /srv/renamed; ln /srv/new /srv/link; rm /srv/gone';
const append = (word: string): string => `for f in 3 4 5 6 7; do echo ${word} >&$f; done`;

/** The shell on each node's console has the pid of its writer in `$P`. */
export class OpenFiles {
  private readonly lab: ReleasedLab;
  private readonly words: string[] = [];

  constructor(lab: ReleasedLab) {
    this.lab = lab;
  }

  async open(): Promise<void> {
    const { on, directory } = this.lab;
    for (const node of nodes) await on(node, 'until mountpoint -q /home; do sleep 1; done; ls /home');
    copyFileSync(join(import.meta.dirname, 'writer.pl'), join(directory, 'shared/home/writer.pl'));
    for (const node of nodes) {
      await on(
        node,
        `until [ -e /home/writer.pl ]; do sleep 1; done; nomig perl /home/writer.pl /srv/count /home/count-${node} >/run/said 2>&1 & P=$!`,
      );
      await on(node, `until [ -s /srv/count ]; do sleep 1; done; ${openFiles(node)}`);
    }
    // A released agent sends even a locked guest home if its trips are slow, as they are on a busy host.
    await on('n2', 'mosctl stay');
    await on('n1', 'migrate $P 2');
  }

  /** Appends `word` to each file, reads them all back from the server, and checks the writers and a lock. */
  async expectToWork(word: string, whereN1Writes = '2'): Promise<void> {
    const { on } = this.lab;
    this.words.push(word);
    for (const node of nodes) {
      const paths = `/home/${node} /srv/new /srv/link /etc/issue.net /srv/renamed /proc/$$/fd/8`;
      const read = await on(node, `${append(word)}; ${forgetCaches}; for f in ${paths}; do echo $(cat $f); done`);
      expect(read.split('\n')).toEqual(Array(6).fill(this.words.join(' ')));
      expect(await on(node, 'cmp /proc/$$/fd/9 /usr/bin/perl && echo same')).toBe('same');
      await on(
        node,
        'N=$(wc -l </srv/count); until [ $(wc -l </srv/count) -gt $((N + 3)) ]; do kill -0 $P || break; sleep 1; done',
      );
      expect(await on(node, 'cat /run/said; kill -0 $P && echo runs')).toBe('runs');
    }
    expect(await on('n2', 'flock -n /home/n1 echo free || echo held')).toBe('held');
    expect(await on('n1', 'cat /hpc/jobs/$P/where')).toBe(whereN1Writes);
  }

  /** Expects that each writer has written every line once. */
  async endWriters(): Promise<void> {
    for (const node of nodes) {
      const check = `seq $(wc -l </srv/count) | cmp - /srv/count && cmp /srv/count /home/count-${node} && echo whole`;
      const end = `touch /tmp/enough; wait $P; echo $?; ${forgetCaches}; ${check}`;
      expect(await this.lab.on(node, end)).toBe('0\nwhole');
    }
  }

  /** Checks the files of a node that has closed them. */
  async expectKept(node: string): Promise<void> {
    expect(await this.lab.on(node, `${forgetCaches}; echo $(cat /etc/issue.net); ls /srv`)).toMatch(
      new RegExp(`^${this.words.join(' ')}\\ncount\\s+link\\s+new\\s+renamed$`),
    );
  }
}
