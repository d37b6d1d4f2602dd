// Tests /mfs between two real nodes over the link, including one node's root used as the root of programs on the other.
import { beforeAll, describe, expect, it } from 'vitest';
import type { ThreeNodes } from '../../support/three-nodes.ts';
import { controlFactor, secondsTaken } from '../../support/time-limits.ts';

/** Has the priority and threads of the node's own agent, but other paths and ports. Commands arrive through a FIFO. */
function starting(self: number, other: number): string {
  const settings = JSON.stringify({
    self,
    host: `10.11.0.1${self}`,
    peers: { [other]: `10.11.0.1${other}` },
    top: '/',
    scratch: '/run/test-mfs',
    mountPoint: '/test-mfs',
    linkPort: 4700,
    mfsPort: 4702,
  });
  return [
    'mkdir -p /run/test-mfs',
    '[ -p /run/test-mfs/in ] || mkfifo /run/test-mfs/in',
    'exec 9<> /run/test-mfs/in',
    `UV_THREADPOOL_SIZE=32 nice -n -20 /usr/lib/farm/runtime/bin/node /root/mfs-node.mjs '${settings}' <&9 > /run/test-mfs/out 2>&1 & echo $! > /run/test-mfs/pid`,
    'until grep -q ready /run/test-mfs/out; do sleep 0.5; done',
    'grep -q mfs.mounted /run/test-mfs/out',
  ].join('\n');
}
const order = (line: string) =>
  `: > /run/test-mfs/out; echo ${line} > /run/test-mfs/in; until grep -q . /run/test-mfs/out; do sleep 0.2; done`;

/** Keyed by path relative to a node's root. */
export const mfsScripts = { 'root/mfs-1.sh': starting(1, 2), 'root/mfs-2.sh': starting(2, 1) };

/** Must run before `mfsWorks`, whose mounts a job could not take along. */
export function ownTreeWorks(nodes: () => ThreeNodes): void {
  const n1 = (line: string) => nodes().on('n1', line);
  const n2 = (line: string) => nodes().on('n2', line);

  it("is the node's real tree under its own number, without pseudo file systems or /mfs itself", async () => {
    expect(await n1('echo own > /mfs/1/tmp/own; [ /tmp/own -ef /mfs/1/tmp/own ] && cat /tmp/own')).toBe('own');
    expect(await n1('find /mfs/1/proc /mfs/1/sys /mfs/1/dev /mfs/1/hpc /mfs/1/mfs | wc -l')).toBe('5');
  });

  it('shows a self-contained job the same files under both numbers after it migrates', async () => {
    await n1('echo 1 > /tmp/which');
    await n2('echo 2 > /tmp/which');
    const wait = 'until [ -e /tmp/moved ]; do sleep 1; done';
    const job = `exec 7< /mfs/1/tmp/which; : > /tmp/opened; ${wait}; cat - /mfs/2/tmp/which /mfs/here/tmp/which <&7`;
    await n1(`mosrun -L --self-contained sh -c '${job}' > /tmp/seen 2>&1 < /dev/null & JOB=$!`);
    await n1('until [ -e /tmp/opened ]; do sleep 1; done; migrate $JOB n2 && : > /tmp/moved');
    expect(await n1('until [ $(wc -l < /tmp/seen) -ge 3 ]; do sleep 1; done; cat /tmp/seen')).toBe('1\n2\n2');
  });
}

export function mfsWorks(nodes: () => ThreeNodes): void {
  const n1 = (line: string) => nodes().on('n1', line);
  const n2 = (line: string) => nodes().on('n2', line);

  beforeAll(() => Promise.all([n1('. /root/mfs-1.sh'), n2('. /root/mfs-2.sh')]));

  describe('/mfs between two nodes', () => {
    it('shows both as one zero-size file system, with pseudo file systems empty', async () => {
      expect(await n1('ls -1 /test-mfs; readlink /test-mfs/here /test-mfs/home')).toBe(
        '1\n2\nhere\nhome\nlastexec\nmagic\nselected\n1\n/',
      );
      expect(await n1('stat -f -c %b /test-mfs; [ $(stat -f -c %b /test-mfs/2) -gt 0 ] && echo room')).toBe('0\nroom');
      expect(
        await n1(
          'ls -A /test-mfs/2/proc /test-mfs/2/sys /test-mfs/2/test-mfs | grep -cv :; cat /test-mfs/2/etc/hostname',
        ),
      ).toBe('2\nn2');
      expect(
        await n1(
          'ls -la /test-mfs/2/ /test-mfs/2/dev > /dev/null && echo listed; grep -c " /test-mfs/2" /proc/self/mountinfo; true',
        ),
      ).toBe('listed\n0');
    });

    it('sees changes of directories at once, even of one that is open', async () => {
      // n1 reaches its own files through the agent in a bind mount, as jobs do, and changes them directly in between.
      const view = '/mnt/1/tmp/steps';
      const look = `echo $(ls ${view}; stat -c %h ${view}; cat ${view}/a/f; cd ${view}/a; ls)`;
      await n1('mount --bind /test-mfs /mnt; mkdir -p /tmp/steps/a; echo old > /tmp/steps/a/f');
      const change = 'mv /tmp/steps/a /tmp/steps/b; mkdir /tmp/steps/a; echo new | tee /tmp/steps/a/g > /tmp/steps/a/f';
      expect(await n1(`${look}; ${change}; ${look}`)).toBe('a 3 old f\na b 4 new f g');
      expect(await n1(`(cd ${view}; stat -c %h .; mkdir /tmp/steps/c; stat -c %h .); umount /mnt`)).toBe('4\n5');
    });

    it('shows each node’s writes to the other on the next call', async () => {
      await n2('mkdir -m 777 /tmp/d; echo first > /tmp/d/f');
      expect(
        await n1('cat /test-mfs/2/tmp/d/f; echo second, from n1 > /test-mfs/2/tmp/d/f; cat /test-mfs/2/tmp/d/f'),
      ).toBe('first\nsecond, from n1');
      expect(await n2('cat /tmp/d/f; echo third, longer than that > /tmp/d/f; mv /tmp/d/f /tmp/d/g')).toBe(
        'second, from n1',
      );
      expect(await n1('ls /test-mfs/2/tmp/d; cat /test-mfs/2/tmp/d/g')).toBe('g\nthird, longer than that');
      expect(
        await n1(
          'cd /test-mfs/2/tmp/d; mv g h; ln h i; ln -s h j; mkdir k; chown 1000:1000 h; stat -c "%h %u" h; rmdir k; cd /; ls -1A /test-mfs/2/tmp/d',
        ),
      ).toBe('2 1000\nh\ni\nj');
      expect(await n2('ls -1 /tmp/d; cat /tmp/d/j; rm -r /tmp/d')).toBe('h\ni\nj\nthird, longer than that');
    });

    it('transfers large files both ways, and mv between nodes falls back to copying', async () => {
      const sum = await n1(
        'dd if=/dev/urandom of=/tmp/large bs=64k count=64 2> /dev/null; cp /tmp/large /test-mfs/2/tmp/large; sha256sum < /tmp/large',
      );
      expect(
        await n2('sha256sum < /tmp/large; mv /tmp/large /test-mfs/1/tmp/back; ls /tmp/large 2>&1 | grep -c "No such"'),
      ).toBe(`${sum}\n1`);
      expect(await n1('sha256sum < /tmp/back')).toBe(sum);
    });

    it('lets both nodes write to different parts of one file', async () => {
      const writer = (which: number, path: string) =>
        `i=0; while [ $i -lt 20 ]; do printf "%07d\\n" $((i + 100 * ${which})) | dd of=${path} bs=8 seek=$((i * 2 + ${which})) conv=notrunc 2> /dev/null; i=$((i + 1)); done`;
      await n2(': > /tmp/both');
      await Promise.all([n1(writer(1, '/test-mfs/2/tmp/both')), n2(writer(0, '/tmp/both'))]);
      const expected = Array.from({ length: 20 }, (_, i) => [`${i}`.padStart(7, '0'), `${100 + i}`.padStart(7, '0')])
        .flat()
        .join('\n');
      expect(await n2('cat /tmp/both')).toBe(expected);
      expect(await n1('cat /test-mfs/2/tmp/both')).toBe(expected);
    });

    it('resolves the node selected by a process or its ancestor, and explains why lastexec is unsupported', async () => {
      const selecting = (node: number, line: string) => `bash -c 'exec 511< /test-mfs/${node}; exec sh -c "${line}"'`;
      expect(
        await n1(
          `${selecting(2, 'cat /test-mfs/selected/etc/hostname')}; ${selecting(1, 'cat /test-mfs/selected/etc/hostname')}`,
        ),
      ).toBe('n2\nn1');
      expect(
        await n1(
          `${selecting(2, 'echo kept > /test-mfs/selected/tmp/s')}; cat /test-mfs/2/tmp/s; rm /test-mfs/2/tmp/s`,
        ),
      ).toBe('kept');
      expect(await n1('cat /test-mfs/selected/etc/hostname 2>&1; ls /test-mfs/lastexec/ 2>&1; true')).toMatch(
        /No such file or directory\n.*No such file or directory$/,
      );
      expect(await n1('readlink /test-mfs/lastexec; echo x 2>&1 > /test-mfs/lastexec; true')).toMatch(
        /^unknown: .*\n.*(?:not permitted|cannot create)/,
      );
      expect(
        await n1(
          'echo made > /test-mfs/magic/tmp/m; cat /tmp/m; rm /test-mfs/magic/tmp/m; ls /tmp/m 2>&1 | grep -c "No such"',
        ),
      ).toBe('made\n1');
    });

    it('fails at once if the node refuses access', async () => {
      await n2(order('nomfs 1'));
      expect(await n1('ls /test-mfs/2 2>&1; cat /test-mfs/1/etc/hostname')).toMatch(/Permission denied\nn1$/);
      await n2(order('nomfs 0'));
      expect(await n1('cat /test-mfs/2/etc/hostname')).toBe('n2');
    });
  });

  describe("another node's tree as a root", () => {
    it('can run programs, which see their home node', async () => {
      await n1(order('root 2'));
      expect(await n1('cat /run/test-mfs/out')).toMatch(/"at":"\/run\/test-mfs\/roots\/2"/);
      // Mount /dev on its empty mount point, as for a job.
      await n1('mount --bind /dev /run/test-mfs/roots/2/dev');
      const inRoot = (line: string) => `chroot /run/test-mfs/roots/2 /bin/sh -c '${line}'`;
      expect(
        await n1(
          inRoot(
            'cat /etc/hostname; ls -l /bin/sh | wc -l; awk "BEGIN { print 6 * 7 }"; perl -e "print 1 + 1, chr(10)"',
          ),
        ),
      ).toBe('n2\n1\n42\n2');
      expect(
        await n1(
          inRoot(
            'dd if=/dev/zero of=/tmp/x bs=1k count=3 2>&1 | tail -n 1; echo home > /tmp/x; ls -A /proc; ls -A /sys',
          ),
        ),
      ).toMatch(/^3072 bytes.*$/);
      expect(await n2('cat /tmp/x')).toBe('home');
    });

    it('is unmounted when no job needs it', async () => {
      await n1('umount /run/test-mfs/roots/2/dev');
      await n1(order('sweep'));
      expect(await n1('grep -c " /run/test-mfs/roots" /proc/self/mountinfo; ls -A /run/test-mfs/roots')).toBe('0');
    });
  });

  describe('a node whose agent is killed', () => {
    it('gives EIO in bounded time, and recovers with the next agent', async () => {
      const controlSeconds = await secondsTaken(() => n1('cat /test-mfs/1/etc/hostname'));
      await n2('echo kept > /tmp/kept');
      await n1('exec 8< /test-mfs/2/tmp/kept');
      await n2('kill -9 $(cat /run/test-mfs/pid)');
      const said = await n1(
        's=$(date +%s); cat /test-mfs/2/etc/hostname 2>&1; cat /test-mfs/1/etc/hostname; echo $(( $(date +%s) - s ))',
      );
      expect(said).toMatch(/Input\/output error\nn1\n\d+$/);
      expect(Number(said.split('\n').at(-1))).toBeLessThan(20 + controlFactor * controlSeconds);
      await n2('. /root/mfs-2.sh');
      expect(await n1('cat <&8; exec 8<&-; cat /test-mfs/2/etc/hostname')).toBe('kept\nn2');
    });
  });

  it('is unmounted on exit', async () => {
    const end =
      'echo end > /run/test-mfs/in; exec 9<&-; while kill -0 $(cat /run/test-mfs/pid) 2> /dev/null; do sleep 0.5; done; grep -c " /test-mfs " /proc/self/mountinfo; true';
    expect(await Promise.all([n1(end), n2(end)])).toEqual(['0', '0']);
  });
}
