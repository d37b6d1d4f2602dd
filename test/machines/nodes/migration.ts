// Tests transparent automatic and manual migration on three machines, as in openMosix.
import { describe, expect, it } from 'vitest';
import { itInLongForm } from '../../support/long-form.ts';
import type { ThreeNodes } from '../../support/three-nodes.ts';

export function migrationWorks(nodes: () => ThreeNodes): void {
  const n1 = (line: string, seconds?: number) => nodes().on('n1', line, seconds);

  describe('mosrun', () => {
    itInLongForm('behaves like the program itself to its caller', async () => {
      expect(
        await n1(
          'echo word | mosrun sh -c "read x; echo got \\$x; echo bad >&2; exit 7" 2>/run/errors; echo status $?; cat /run/errors',
        ),
      ).toBe('got word\nstatus 7\nbad');
    });

    it("runs a program on another node with its home's files, host name and working directory", async () => {
      expect(
        await n1(
          'cd /tmp; echo mine > here.txt; mosrun -j n2 sh -c "hostname; pwd; cat here.txt; echo more >> here.txt"; cat here.txt',
        ),
      ).toBe('n1\n/tmp\nmine\nmine\nmore');
    });
  });

  describe('migrate', () => {
    const move = (to: string, at: string) =>
      `migrate $P ${to}; for t in $(seq 60); do [ "$(cat /hpc/jobs/$P/where)" = ${at} ] && break; sleep 1; done; cat /hpc/jobs/$P/where`;
    const begun = 'P=$!; until [ -e /hpc/jobs/$P/where ]; do sleep 0.5; done';

    async function movedAsItCounts(step: string): Promise<void> {
      const job = `mosrun -L sh -c "i=0; while [ ! -e /run/enough ]; do i=\\$((i+1)); echo \\$i; ${step}; done; echo end \\$i" > /run/count &`;
      const counts = 'n=$(($(wc -l < /run/count) + 3)); until [ $(wc -l < /run/count) -ge $n ]; do sleep 0.5; done';
      const moves = [move('2', '2'), move('3', '3'), move('home', '0')].map((each) => `${each}; ${counts}`).join('; ');
      expect(
        await n1(`rm -f /run/enough; ${job} ${begun}; ${moves}; touch /run/enough; wait $P; echo status $?`, 300),
      ).toBe('2\n3\n0\nstatus 0');
      expect(
        await n1(
          'awk \'$1 == NR || ($1 == "end" && $2 == NR - 1) { last = $1; next } { bad = 1 } END { exit bad || last != "end" || NR < 10 }\' /run/count && echo each once',
        ),
      ).toBe('each once');
    }

    it('migrates a job back and forth without losing or duplicating output', async () => {
      await movedAsItCounts('sleep 0.1');
    });

    itInLongForm('migrates a shell that constantly spawns programs, and so is mostly in vfork', async () => {
      await movedAsItCounts('/bin/true');
    });

    itInLongForm('carries unread input along, even across a restart of the target agent', async () => {
      // More than a shell reads at once, so the rest stays in a pipe without a writer.
      const line = 'echo %d # %0100d\\n';
      const wait = 'until [ -e /run/enough ]; do sleep 0.2; done';
      await n1(
        `awk 'BEGIN { for (i = 1; i <= 400; i++) { printf "${line}", i, 0; if (i == 20) print "${wait}" } }' > /run/script`,
      );
      expect(await n1(`rm -f /run/enough; mosrun -L sh < /run/script > /run/said & ${begun}; ${move('2', '2')}`)).toBe(
        '2',
      );
      await nodes().on('n2', 'systemctl restart farm-agent; until [ -e /hpc/info/self ]; do sleep 1; done', 120);
      expect(await n1('touch /run/enough; wait $P; echo status $?; seq 400 | cmp - /run/said && echo all of it')).toBe(
        'status 0\nall of it',
      );
    });
  });

  describe('ten awk loops, as in the HOWTO', () => {
    itInLongForm(
      'spread automatically over three nodes and finish with the correct output',
      async () => {
        // The loops run until they have spread, regardless of machine speed, then print the mean over their rounds.
        const rounds =
          'do { for (j = 0; j < 700000; j++) s += j % 7; n++ } while ((getline < "/run/enough") < 0); print s / n';
        const loop = `mosrun awk 'BEGIN { ${rounds} }' > /run/awk.$n & LOOPS="$LOOPS $!"`;
        await n1(`rm -f /run/enough; LOOPS=; for n in 1 2 3 4 5 6 7 8 9 10; do ${loop}; done; echo begun`);
        const nodes = new Set<string>();
        for (const end = Date.now() + 480_000; Date.now() < end && nodes.size < 3;) {
          const words = (await n1('sleep 3; cat /hpc/jobs/*/where 2>/dev/null; true', 300))
            .split('\n')
            .filter((word) => /^\d+$/.test(word));
          for (const word of words) nodes.add(word);
        }
        expect(await n1('touch /run/enough; wait $LOOPS; cat /run/awk.* | sort | uniq -c', 400)).toBe('10 2100000');
        const moves = await n1('journalctl -u farm-agent --no-pager -o cat | grep "move\\." | tail -n 30');
        expect([...nodes].sort(), moves).toEqual(['0', '2', '3']);
      },
      1_200_000,
    );
  });
}
