// Tests file locks of remote and migrating jobs on real kernels. No program on any node may acquire a lock that a job
// holds.
import { afterEach, describe, expect, it } from 'vitest';
import { isLong, itInLongForm } from '../../support/long-form.ts';
import type { ThreeNodes } from '../../support/three-nodes.ts';

/**
 * Opens the file `lock` with O_RDWR and O_SYNC, and runs each line of its input as Perl. The arguments of `range` are
 * the command of fcntl(2), the kind, the offset and the length.
 */
const locker = /* perl */ String.raw`#!/usr/bin/perl
## no critic (ProhibitStringyEval, ProhibitBarewordFileHandles) -- the tests send statements that use L
$| = 1;
use constant { TEST => 5, TRY => 6, WAIT => 7, READ => 0, WRITE => 1, FREE => 2 };
sub range { my $lock = pack("s s x4 q q i x4", $_[1], 0, @_[2, 3], 0); fcntl(L, $_[0], $lock) ? join(" ", unpack("s x6 q q", $lock)) : 0 }
sysopen L, "lock", 04010002 or die "lock: $!\n";
while (<STDIN>) { my $result = eval; print /TEST/ ? $result : $result ? "yes" : "no", "\n" }
`;

/**
 * `begin` starts a locker in a new directory under $1, and `ask` sends it a line. `whole` and `part` report whether a
 * program at home could acquire a lock.
 */
const functions = /* sh */ `begin() {
  cd "$(mktemp -d -p "$1")" || return; shift; : > lock; mkfifo /run/orders /run/answers
  cat < /run/orders | "$@" /root/locker | cat > /run/answers & LOCKER=$!
  exec 7> /run/orders 8< /run/answers; rm /run/orders /run/answers
  ask 1 > /dev/null; P=$(pgrep -P $$ 'mosrun|locker')
}
heard() { read -r answer <&8; echo "$answer"; }
ask() { echo "$1" >&7; heard; }
go() { migrate "$P" "$1"; cat "/hpc/jobs/$P/where"; }
whole() { flock -n lock echo free || echo held; }
part() { echo "range(TRY, WRITE, $1, 1)" | /root/locker | sed 's/yes/free/; s/no/held/'; }
rival() { flock lock sh -c 'echo >> lock' 7>&- & RIVAL=$!; }
rival_ends() { wait "$RIVAL"; }
won() { [ -s lock ] && echo won || echo waits; }
end() { exec 7>&- 8<&-; wait "$LOCKER"; }
`;

/** Keyed by path relative to a node's root. */
export const lockScripts = { 'root/locker': locker, 'root/locks.sh': functions };

export function locksHold(nodes: () => ThreeNodes): void {
  /** Runs a line on n1, and returns its output as one line. */
  const n1 = async (line: string): Promise<string> =>
    (await nodes().on('n1', `. /root/locks.sh; ${line}`, 300)).replaceAll('\n', ', ');
  const restart =
    'systemctl kill -s KILL --kill-whom=main farm-agent; sleep 3; until mosrun -h true 2> /dev/null; do sleep 1; done';

  afterEach(async () => {
    expect(await n1('end; whole; part 0; cd /; cat /run/farm-agent/locks/locks.json; echo')).toBe(
      'free, free, {"files":[]}',
    );
  });

  describe.each(isLong ? ['/tmp', '/home'] : ['/tmp'])('a remote job, on a file in %s,', (place) => {
    it('blocks programs on its home node, and waits for their locks', async () => {
      expect(
        await n1(
          `begin ${place} mosrun -L -j2; ask 'flock L, 2'; whole; ask 'flock L, 1'; flock -sn lock echo both; whole; ask 'flock L, 8'; whole`,
        ),
      ).toBe('yes, held, yes, both, held, yes, free');
      const waiting = `echo 'flock L, 2 and syswrite L, 1' >&7; sleep 2; won`;
      expect(await n1(`exec 6< lock; flock 6; ask 'flock L, 6'; ${waiting}; exec 6<&-; heard; won; whole`)).toBe(
        'no, waits, yes, won, held',
      );
    });

    itInLongForm("locks ranges, sees a third node's locks, and stops waiting on a signal", async () => {
      expect(
        await n1(
          `begin ${place} mosrun -L -j2; ask 'range(TRY, WRITE, 10, 10)'; ask 'range(TRY, FREE, 12, 2)'; part 9; part 10; part 12; part 19`,
        ),
      ).toBe('yes, yes, free, held, free, held');
      const lines = [
        'range(TRY, READ, 15, 1)',
        'range(TEST, READ, 15, 1)',
        '$SIG{ALRM} = sub {}; alarm 2; range(WAIT, READ, 15, 1)',
        'range(WAIT, WRITE, 12, 2)',
      ];
      expect(await n1(`printf '%s\\n' ${lines.map((line) => `'${line}'`).join(' ')} | mosrun -j3 /root/locker`)).toBe(
        'no, 1 14 6, no, yes',
      );
    });

    itInLongForm('migrates with an flock acquired at home, and a waiter gets it only after release', async () => {
      expect(
        await n1(
          `begin ${place} mosrun -L -h; ask 'flock L, 2'; rival; go 2; go 3; go 1; won; ask 'flock L, 8'; rival_ends; won`,
        ),
      ).toBe('yes, 2, 3, 0, waits, yes, won');
    });
  });

  itInLongForm('a job migrates with exclusive and shared range locks, and while waiting for a lock', async () => {
    expect(
      await n1(
        `begin /tmp mosrun -L -j2; ask 'range(TRY, WRITE, 0, 1)'; ask 'range(TRY, READ, 5, 1)'; go 3; part 0; part 1; part 5`,
      ),
    ).toBe('yes, yes, 3, held, free, held');
    const waiting = `exec 6< lock; flock 6; echo 'flock L, 2' >&7; sleep 1`;
    expect(await n1(`ask 'range(TRY, FREE, 0, 0)'; ${waiting}; go 2; exec 6<&-; heard; whole`)).toBe(
      'yes, 2, yes, held',
    );
  });

  itInLongForm('programs on three nodes increment a counter in one file without lost updates', async () => {
    const count = `echo 'for (1 .. 10) { flock L, 2; sysseek L, 0, 0; sysread L, $n, 9; sysseek L, 0, 0; syswrite L, $n + 1; flock L, 8 } 1'`;
    const all = `ALL=; for at in 'mosrun -j2' 'mosrun -j3' 'mosrun -j2' nomig; do ${count} | $at /root/locker > /dev/null & ALL="$ALL $!"; done; wait $ALL`;
    expect(await n1(`begin /tmp; ${all}; cat lock; echo`)).toBe('40');
  });

  itInLongForm('a lock outlives the agents of both nodes', async () => {
    expect(await n1(`begin /tmp mosrun -L -j2; ask 'flock L, 2'; rival; ${restart}`)).toBe('yes');
    await nodes().on('n2', restart);
    expect(await n1(`won; ask 'flock L, 8'; rival_ends; won`)).toBe('waits, yes, won');
  });
}
