// Checkpoints and restarts ordinary mosrun jobs with the real CRIU, on nodes made of namespaces.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { top } from '../support/farm-under-test.ts';
import { type NativeNodes, startNativeNodes } from '../support/native-nodes.ts';

/**
 * Runs three steps, and waits after the first two. A step prints its number, or runs the Perl code of the argument.
 * The size of the file `steps` counts the steps.
 */
const steps = /* perl */ `#!/usr/bin/perl
## no critic (ProhibitStringyEval, RequireCheckingReturnValueOfEval, RequireCheckedOpen) -- each test gives the code
$| = 1;
for my $step (1 .. 3) {
  eval($ARGV[0] // 'print "$step\\n"'); die $@ if $@;
  open(my $log, ">>", "steps"); truncate $log, 1 + -s $log;
  symlink $$, "at$step";
  select undef, undef, undef, 0.02 until $step == 3 || -e "go$step";
}
exit 7;`;

/** `rewind` checkpoints the job $J, or else `steps` itself, after step 1, and restarts it after step 2. */
const prelude = /* bash */ `cd "$(mktemp -d)" || exit
for fd in /proc/"$$"/fd/??*; do [ ! -e "$fd" ] || eval "exec \${fd##*/}>&-"; done
at() { until [ -L "at$1" ]; do sleep 0.02; done; P=$(readlink "at$1"); }
save() { at 1; job checkpoint "\${J:-$P}"; touch go1; at 2; }
rewind() { save; job restart "\${J:-$P}" "$@"; touch go2; }
ran() { echo "$(wc -c < steps) steps"; }
`;
const rewound = 'checkpoint done\nrestart done\n';

let nodes: NativeNodes;
const run = (script: string, node?: number): Promise<string> => nodes.run(prelude + script, node);
beforeAll(async () => {
  nodes = await startNativeNodes({ count: 3 });
  writeFileSync(join(nodes.shared, 'bin', 'steps'), steps, { mode: 0o755 });
});
afterAll(() => nodes?.end());
afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.error(nodes.events.slice(-6).map((event) => JSON.stringify(event)));
});

describe('a checkpoint of an ordinary job', { timeout: 60_000 }, () => {
  test('leaves it the same process, free to move, and is deleted at its end', async () => {
    const said = await run(`mosrun steps 'print getppid, "\\n"' | uniq > out & at 1; move $P 2; save; move $P 2
      grep ^0 /proc/$P/cgroup; touch go2; wait; [ "$(cat out)" = $$ ] && ran
      while [ -e /tmp/checkpoints/1-$P-* ]; do sleep 0.05; done`);
    expect(said).toBe('done\ncheckpoint done\ndone\n0::/user.slice/session\n3 steps\n');
    expect(nodes.leftovers()).toEqual([]);
  });

  test('keeps the CPU time that it has used away', async () => {
    const step = 'if ($step == 2) { $x++ for 1 .. 1e7; $used = times } print "back\\n" if $used > times';
    const away = `mosrun steps '${step}' & at 1; move $P 2; touch go1; at 2; job checkpoint $P`;
    expect(await run(`${away}; touch go2; wait $P; echo $?`)).toBe('done\ncheckpoint done\n7\n');
    expect(await run(`${away}; job restart $P; kill $P; wait $P; echo $?`)).toBe(`done\n${rewound}143\n`);
  });

  // Linux 6.16 refuses an option that CRIU 4.1 reads from every socket.
  test("saves an IP socket, and keeps a UNIX socket's SO_PASSCRED", async () => {
    const open = 'socket U, 2, 2, 0 and socketpair A, B, 1, 1, 0 and setsockopt A, 1, 16, 1';
    const show = 'print -S U ? "socket " : "", unpack("i", getsockopt A, 1, 16), "\\n"';
    const step = `if ($step == 1) { ${open} or die } elsif ($step == 3) { ${show} }`;
    expect(await run(`mosrun steps '${step}' | cat & rewind; wait; ran`)).toBe(`${rewound}socket 1\n4 steps\n`);
  });

  test('does not wake it', async () => {
    const program = `symlink $$, "at1"; sleep 1000; print "woken\\n"`;
    const said = await run(
      `mosrun perl -e '${program}' | cat & at 1; job checkpoint $P; job restart $P; kill $P; wait`,
    );
    expect(said).toBe(rewound);
  });

  test.each([
    ['a socket', `mosrun steps 'socket S, 2, 1, 0; listen S, 1'`, /has a tcp socket/],
    ['a further pipe', `mosrun steps 'open F, $ARGV[1]' <(yes)`, /descriptor \d .* leads to another program/],
    ['a zombie', `mosrun steps '$c = fork or exit 128; 1 until qx(cat /proc/$c/stat) =~ / Z /'`, /with status 128/],
  ])('is refused with %s, and the job runs on', async (_, line, reason) => {
    const said = await run(`${line} & J=$!; rewind; wait $J; echo $?; ran`);
    expect(said).toMatch(reason);
    expect(said).toMatch(/^job.immovable: .*\ncheckpoint.none: .*\n7\n3 steps\n$/);
  });

  test('does not leave it frozen if the agent is killed meanwhile', async () => {
    const ended = run(`mosrun steps '$big = "x" x 3e7' & save > /dev/null 2>&1; touch go2; wait $P; echo $?`);
    await expect.poll(() => nodes.leftovers().join(), { interval: 5, timeout: 30_000 }).toContain('farm-frozen');
    await nodes.restart(1, 'SIGKILL');
    expect(await ended).toBe('7\n');
  });
});

describe('a restarted ordinary job', { timeout: 60_000 }, () => {
  test.each([
    ['a file', 'mosrun steps > out'],
    ['an appended file', 'mosrun steps >> out 2>&1'],
    ["its parent's file", '(mosrun steps; exit $?) > out'],
    ['a pipe', 'set -o pipefail; mosrun steps | cat > out'],
    ['its errors, as a session leader', `setsid -w mosrun steps 'warn "$step\\n"' 2> out`],
    ["a file, under its parent's lock", 'flock lock mosrun steps > out'],
    ['a file, with a stray pipe', 'mosrun steps > out 7> >(cat)'],
    ['a file, from a file', `seq 3 > in; mosrun steps 'sysread STDIN, $_, 2; print' < in > out`],
  ])('writes each line once to %s, and its caller gets its status', async (_, line) => {
    expect(await run(`rewind & ${line}; echo $?; cat out; ran`)).toBe(`${rewound}7\n1\n2\n3\n4 steps\n`);
  });

  test('gets the input of its pipeline again, also in a second restart', async () => {
    const said = await run(`head -c 3M /dev/urandom > in
      cat in | mosrun steps 'read STDIN, $_, 2**20; print' | cmp - in & save
      for n in 1 2; do rm at2; job restart $P; at 2; done; touch go2; wait; ran`);
    expect(said).toBe(`${rewound}restart done\n5 steps\n`);
  });

  test('is left running if it has read more than is kept, and leaves the rest of its input', async () => {
    const said = await run(
      `rewind & head -c 11M /dev/zero | { mosrun steps 'read STDIN, $_, 5 * 2**20 if $step < 3'; wc -c; }`,
    );
    expect(said).toMatch(/^checkpoint done\njob.unrestorable: its input since .*\n1048576\n$/);
  });

  test('loses no line of a file that others write too', async () => {
    const said = await run(`mosrun steps >> out & save; echo other >> out; job restart $P; touch go2; wait; cat out`);
    expect(said).toBe(`${rewound}1\n2\nother\n2\n3\n`);
  });

  test('has its children, from whichever node, and goes on as a self-contained job', async () => {
    const said = await run(`mosrun sh -c 'steps | cat; exit 5' > out & J=$!; at 1; move $P 2; save; move $P 2
      job restart $J 3; show $J | grep -o '"node":3'; job checkpoint $J; job restart $J 1; touch go2; wait $J; echo $?; cat out`);
    expect(said).toBe(`done\ncheckpoint done\ndone\nrestart done\n"node":3\n${rewound}5\n1\n2\n3\n`);
  });

  test.each([
    ['in front', `mosrun steps 'print -t STDOUT ? "$step\\n" : "no terminal"'`, '1 2 2 3 7 '],
    ['behind', 'set -m; mosrun steps > out & wait $! 2> /dev/null; S=$?; cat out; (exit $S)', '1 2 3 7 '],
  ])('keeps its terminal %s', async (_, line, lines) => {
    const said = await run(`cat > typed <<'END'\n${line}; echo $?\nEND
      mkfifo keys; rewind 2 & script -qec 'bash typed' /dev/null <> keys | tr -s '\\r\\n' ' ' > screen; cat screen`);
    expect(said).toBe(rewound + lines);
  });

  test('can have a socket for its output, as under systemd', async () => {
    const parent = 'socketpair A, B, 1, 1, 0; fork or open(STDOUT, ">&B"), exec @ARGV; close B; print <A>';
    expect(await run(`rewind & perl -e '${parent}' mosrun steps`)).toBe(`${rewound}1\n2\n2\n3\n`);
  });

  test('may have threads and epoll, and may be stopped', async () => {
    execFileSync('gcc', ['-o', join(nodes.shared, 'bin', 'epoll-cat'), join(top, 'test/support/deputy/epoll-cat.c')]);
    const said = await run(`seen() { until grep -qs $1 out; do sleep 0.02; done; }
      steps | mosrun epoll-cat > out & J=$!
      seen 1; save; seen 2; kill -STOP $J; job checkpoint $J; job restart $J; touch go2; wait; cat out`);
    expect(said).toBe(`checkpoint done\n${rewound}1\n2\n3\n`);
  });

  test('may be a shell that starts programs all the time', async () => {
    const loop = 'until [ -e end ]; do i=$(expr 0$i + 1); echo $i; done';
    const said = await run(`mosrun sh -c '${loop}' > out & J=$!
      more() { n=$(wc -l < out); until [ $(wc -l < out) -gt $((n + 5)) ]; do sleep 0.02; done; }
      touch out; more; job checkpoint $J; more; job restart $J; more; touch end; wait; seq $(wc -l < out) | cmp - out`);
    expect(said).toBe(rewound);
  });

  test('can be one that was killed while it was away', async () => {
    const said =
      await run(`mosrun steps > out & save; move $P 2; kill -KILL $(awk '/^TracerPid/ { print $2 }' /proc/$P/status)
      wait $P 2> /dev/null; while [ -e /run/farm-agent/checkpointed/1-$P-* ]; do sleep 0.05; done
      touch go2; mosrun -R $(basename /tmp/checkpoints/1-$P-*)`);
    expect(said).toMatch(/^checkpoint done\ndone\n(.*Killed.*\n)?2\n3\n$/);
  });

  // This test must be the last.
  test('gets a new home only when its own is lost', async () => {
    const [directory, id] = (
      await run(`mosrun steps &> out & save > /dev/null; pwd; cd /tmp/checkpoints; echo 1-$P-*`)
    ).split('\n');
    expect(await run(`mosrun -R ${id}`, 2)).toContain(`job ${id} is still running on node 1`);
    await nodes.killNode(1);
    expect(await run(`cd ${directory}; rm out; touch go2; mosrun -R ${id}; echo $?`, 2)).toBe('2\n3\n7\n');
  });
});
