// Counts the NFS calls of `ls -l` through /mfs on an emulated node.
import { ciNodeOptions } from '../../test/support/saved-nodes.ts';
import { startThreeNodes, type ThreeNodes } from '../../test/support/three-nodes.ts';

const calls = `$(awk '/^device/ { is = $5 == "/mfs" } is && $1 ~ /^[A-Z]+:$/ && NF > 8 { sum += $2 } END { print sum }' /proc/self/mountstats)`;
const listings = ['ls -l /mfs/2/tmp/d', 'cd /mfs/2/tmp/d; ls -l', 'ls -l /mfs/1/tmp/d', 'cd /mfs/1/tmp/d; ls -l'];

export async function bench(): Promise<void> {
  const three = await startThreeNodes('mfs-bench', ciNodeOptions);
  try {
    await list(three);
  } finally {
    await three.end();
  }
}

export async function list({ on, onAll }: ThreeNodes): Promise<void> {
  await onAll('mkdir /tmp/d; (cd /tmp/d; touch $(seq 100))');
  await on('n1', 'ls -l /mfs/2/tmp/d > /dev/null', 300);
  console.log('| on node 1, 100 names | s | calls |\n|---|---:|---:|');
  for (const line of listings) {
    const timed = `bash -c 'TIMEFORMAT=%1R; time { ${line} > /dev/null; }' 2>&1`;
    const said = await on('n1', `B=${calls}; ${timed}; echo $((${calls} - B))`, 300);
    console.log(`| \`${line}\` | ${said.split('\n').join(' | ')} |`);
  }
}
