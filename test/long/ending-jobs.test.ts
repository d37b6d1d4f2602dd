// Lets crowds of jobs end while they migrate on the host kernel, and checks that their home lists none of them afterwards.
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { provideImage } from '../support/farm-under-test.ts';
import { type NativeNodes, startNativeNodes } from '../support/native-nodes.ts';

const crowds = 5;
const jobsPerCrowd = 40;
const patiently = { timeout: 60_000, interval: 200 };

let nodes: NativeNodes;
beforeAll(async () => {
  provideImage();
  nodes = await startNativeNodes({ count: 3 });
});
afterAll(() => nodes?.end());

/** Sends each job away, and lets it end so many milliseconds after it was called home. Prints each exit status. */
function crowdScript(launcher: string, delaysMs: readonly number[]): string {
  const job = `perl -e 'open F, ">began-@ARGV"; close F; select undef, undef, undef, 0.1 until -e "end-@ARGV"; exit 7'`;
  return /* bash */ `cd "$(mktemp -d)" || exit; delays=(${delaysMs.map((ms) => ms / 1000).join(' ')})
    for n in "\${!delays[@]}"; do ${launcher} ${job} "$n" & pids[n]=$!; done
    for n in "\${!pids[@]}"; do
      until [ -e "began-$n" ]; do sleep 0.1; done
      move "\${pids[n]}" $((2 + n % 2))
    done
    list | wc -w
    for n in "\${!pids[@]}"; do
      ask "\${pids[n]}" 1 > /dev/null; sleep "\${delays[n]}"; touch "end-$n"
      wait "\${pids[n]}"; echo $?
    done`;
}

test.each([
  { kind: 'self-contained', launcher: 'mosrun --self-contained', maxDelayMs: 300 },
  { kind: 'adopted', launcher: '', maxDelayMs: 30 },
])('$kind jobs leave no entry behind', { timeout: 1_200_000 }, async ({ launcher, maxDelayMs }) => {
  for (let seed = 1; seed <= crowds; seed++) {
    const delaysMs = await fc.sample(fc.nat(maxDelayMs), { seed, numRuns: jobsPerCrowd });
    expect(await nodes.run(crowdScript(launcher, delaysMs))).toBe(
      `${'done\n'.repeat(jobsPerCrowd)}${jobsPerCrowd}\n${'7\n'.repeat(jobsPerCrowd)}`,
    );
    await expect.poll(() => nodes.run('list'), patiently).toBe('\n');
    await expect.poll(() => nodes.leftovers(), patiently).toEqual([]);
  }
});
