// Tests the rules that merge the farm's lines with a node's.
import { describe, expect, it } from 'vitest';
import { lineRules, rootKeysPath } from '../../../src/farm/managed/line-rules.ts';
import { accountChecks } from '../../../src/farm/managed/local-accounts.ts';
import { mergeLines, textOf, withLinesDisabled } from '../../../src/farm/managed/merge-lines.ts';

const key = (name: string): string => `ssh-ed25519 AAAA${name.padEnd(40, 'x')} ${name}`;
const oldHeader = '# `ssh_keys` of farm.yaml.';

function merge(path: string, text: string, given: readonly string[], former: readonly string[] = []) {
  const rule = lineRules.get(path);
  if (rule === undefined) throw new Error(`no rule for ${path}`);
  const once = (from: string) => mergeLines(rule, { text: from, stamp: 0 }, textOf(given), new Set(former));
  const merged = once(text);
  expect(once(merged.text)).toEqual({ text: merged.text, overridden: [], unconfirmed: [] });
  return merged;
}

describe("root's keys", () => {
  it.each([
    ['as it was given', key('left')],
    ['with options', `from="10.*",command="echo a b" ${key('left')}`],
    ['with another comment', key('left').replace(/ left$/, ' laptop')],
    ['with blanks and a CR', `\t${key('left')} \r`],
  ])('lose a revoked key %s', (_how, line) => {
    const { text } = merge(rootKeysPath, `${line}\n${key('own')}`, [key('boss')], [key('left')]);
    expect(text).toBe(textOf([key('boss'), key('own')]));
  });

  it("regain a key that the node has restricted or made a comment, and keep the node's comments", () => {
    const text = textOf([`command="false" ${key('boss')}`, `#${key('ann')}`, '', '# caf\xe9']);
    expect(merge(rootKeysPath, text, [key('boss'), key('ann')]).text).toBe(
      textOf([key('boss'), key('ann'), `#${key('ann')}`, '', '# caf\xe9']),
    );
  });

  it('are unconfirmed in a copy from before the record, unless the farm has them now', () => {
    expect(merge(rootKeysPath, textOf([oldHeader, key('boss'), key('who')]), [key('boss')])).toMatchObject({
      text: textOf([key('boss')]),
      unconfirmed: [key('who')],
    });
  });

  it("stay if that header is in the administrator's own template", () => {
    const text = textOf([oldHeader, key('boss'), key('own')]);
    expect(merge(rootKeysPath, text, [oldHeader, key('boss')]).text).toBe(text);
  });

  it('can be disabled without a change of length', () => {
    expect(withLinesDisabled('# a\nkey one\n\nkey two', 'key one\n')).toBe('# a\nkey one\n\n#ey two');
  });
});

describe('fstab', () => {
  it("makes a comment of the node's line for a mount point of the farm, and keeps the others", () => {
    const own = ['/dev/sda1 none swap sw 0 0', 'b:/x /data/sub nfs ro 0 0'];
    expect(merge('etc/fstab', textOf(['b:/d\t/data/ nfs ro 0 0', ...own]), ['a:/d /data nfs rw 0 0']).text).toBe(
      textOf(['a:/d /data nfs rw 0 0', '# overridden by farm: b:/d\t/data/ nfs ro 0 0', ...own]),
    );
  });

  it('knows generated lines by their options in a copy from before the record', () => {
    const stale = 'a:/old /old nfs _netdev,x-systemd.mount-timeout=2min 0 0';
    const header = '# `shared` and `mounts` of farm.yaml. The root is mounted by the initramfs.';
    expect(merge('etc/fstab', textOf([header, stale, 'b:/x /x nfs ro 0 0']), []).overridden).toEqual([stale]);
    expect(merge('etc/fstab', textOf([stale]), []).overridden).toEqual([]);
  });
});

it('a host name of the farm has no other address of its family, and the rest of such a line stays', () => {
  const given = ['127.0.0.1\tlocalhost', '10.11.0.10\tn1.lan n1'];
  const own = ['127.0.0.1 localhost mine', 'fd00::1 n1', '10.11.0.10 n1 alias'];
  expect(merge('etc/hosts', textOf(['127.0.1.1 N1', '10.0.0.9 nas n1.lan # n1', ...own]), given).text).toBe(
    textOf([
      ...given,
      '# overridden by farm: 127.0.1.1 N1',
      '# overridden by farm: 10.0.0.9 nas n1.lan # n1',
      '10.0.0.9\tnas',
      ...own,
    ]),
  );
});

it("a node's former host key leaves ssh_known_hosts, and other hosts stay", () => {
  const [old, ...own] = ['n1,10.11.0.10 ssh-ed25519 OLD', 'n1 ssh-rsa R', 'git.example ssh-ed25519 G'];
  const given = ['n1,10.11.0.10 ssh-ed25519 NEW'];
  expect(merge('etc/ssh/ssh_known_hosts', textOf([old, ...own]), given).overridden).toEqual([old]);
});

it.each([
  ['etc/passwd', 'root:x:0:0::/root:/bin/sh\nlocal:x:1000:1000::/home/local:/bin/sh\n', []],
  ['etc/passwd', 'ann:x:1000:1000::/home/ann:/bin/sh\n', ['has an account ann']],
  ['etc/passwd', 'local:x:1001:1001::/home/local:/bin/sh\n', ['gives uid 1001 of ann']],
  ['etc/shadow', 'root:*:1::::::\nann:$6$x:1::::::\n', ['has a line for ann']],
  ['etc/group', 'video:x:44:ann\nsudo:x:27:local,ann\n', ['puts ann into the group "sudo"']],
  ['etc/nsswitch.conf', 'passwd: files systemd\ngroup: files systemd\nshadow: files # systemd\n', ['for shadow']],
])("a node's own %s is compared with the users: %j", (path, text, expected) => {
  expect(accountChecks.get(path)?.(text, [{ name: 'ann', uid: 1001, groups: ['video'] }])).toEqual(
    expected.map((words) => expect.stringContaining(words)),
  );
});
