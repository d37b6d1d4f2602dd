// Has the programs of Debian 13 judge the files of `farm unit --ha`, without starting a cluster. Needs root, no QEMU.
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { haFilesOf } from '../support/ha-farms.ts';
import { clusterRoot } from './failover/server-disk.ts';

/** The root has plain files for /proc, and no watchdog. Pacemaker's tools work on the file in CIB_file. */
const enter = /* sh */ `set -e
cd "$1" && mkdir work root
mount -t overlay -o "lowerdir=$2,upperdir=upper,workdir=work" overlay root
mount -t tmpfs none root/dev && cp -a /dev/null /dev/urandom root/dev
hostname one
exec chroot root env CIB_file=/live.xml sh -ec "$3"`;

const load = /* sh */ `cibadmin --empty >/live.xml
cibadmin --modify --scope configuration --xml-file /cib.xml
cibadmin --create --scope nodes --xml-text '<node id="1" uname="one"/>'
cibadmin --create --scope nodes --xml-text '<node id="2" uname="two"/>'
crm_attribute --name have-watchdog --update true
set_on() { crm_attribute --node "$1" --name "$2" --update "$3"; }
settle() { crm_simulate -x /live.xml -S -O /live.xml --quorum=true "$@" >/report; }
where() { crm_resource --locate --quiet --resource farm-service; }
`;

async function run(farm: Parameters<typeof haFilesOf>[0], script: string): Promise<string> {
  const scratch = mkdtempSync(join(tmpdir(), 'farm-rules-'));
  try {
    for (const { path, content } of haFilesOf(farm)) {
      mkdirSync(dirname(join(scratch, 'upper', path)), { recursive: true });
      writeFileSync(join(scratch, 'upper', path), content);
    }
    const args = ['--mount', '--uts', '--net', 'sh', '-c', enter, 'sh', scratch, clusterRoot(), `${load}${script}`];
    return (await promisify(execFile)('unshare', args, { timeout: 120_000 })).stdout.trim();
  } finally {
    rmSync(scratch, { recursive: true });
  }
}

const runningOnOne = /* sh */ `set_on one master-farm-drbd 10000; set_on two master-farm-drbd 10000
set_on one farm-ping 5000; set_on two farm-ping 0; settle --node-up one --node-up two; settle
set_on two farm-ping 5000; settle; where
`;

describe.each(['mirrored', 'shared'] as const)('a %s farm', (farm) => {
  it('has a valid configuration, which can be loaded twice', async () => {
    const script = /* sh */ `cibadmin --modify --scope configuration --xml-file /cib.xml
      settle --node-up one --node-up two
      crm_verify -V --xml-file /live.xml && corosync -t 2>/dev/null && grep -c '<primitive .*id="farm-service"' /live.xml`;
    expect(await run(farm, script)).toBe('1');
  });

  it('stays while the vote is off, leaves a server that has lost the nodes, and does not return', async () => {
    const script = /* sh */ `${runningOnOne}
      set_on one farm-ping 0; set_on two farm-ping 0; settle; where
      set_on two farm-ping 5000; settle; settle; where
      set_on one farm-ping 5000; settle; where`;
    expect((await run(farm, script)).split('\n')).toEqual(['one', 'one', 'two', 'two']);
  });

  it('fences a lost server before it mounts the directory on the other', async () => {
    const report = await run(farm, `${runningOnOne} settle --node-fail one; cat /report`);
    expect(report).toMatch(/Fencing one \(reboot\).*farm-directory +start on two.*farm-service +start on two/s);
  });
});

it('a mirrored farm does not move to a disk that is behind', async () => {
  const script = `${runningOnOne} set_on two master-farm-drbd 10; set_on one farm-ping 0; settle; settle; where`;
  expect(await run('mirrored', script)).toBe('one\none');
});

it('each server of a shared farm uses its own disk and NIC', async () => {
  const script = `${runningOnOne} crm_simulate -x /live.xml -S -G /graph --node-fail one >/report; cat /graph`;
  const graph = await run('shared', script);
  expect(graph).toMatch(/CRM_meta_on_node="two"[^>]* device="\/dev\/sdc"/);
  expect(graph).toMatch(/CRM_meta_on_node="two"[^>]* ip="10.12.0.1" nic="eno2"/);
});

describe("DRBD's fence handler", () => {
  /** Prints its exit status, and the server to which it has restricted the farm. */
  const fence = (peerState: string): string => /* sh */ `
    cibadmin --create --scope status --xml-text '<node_state id="2" uname="two" ${peerState}/>'
    echo ' 0: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s-----' >/proc/drbd
    sed -i 's/^\\tredirect_to_logger local5/:/' /usr/lib/drbd/crm-fence-peer.sh
    DRBD_RESOURCE=farm DRBD_MINOR=0 timeout 15 bash /etc/drbd.d/farm-fence-peer >/report || echo $?
    sed -n 's/.*operation="ne" value="\\([a-z]*\\)".*/\\1/p' /live.xml`;

  it('lets writes go on once the other server is fenced', async () => {
    expect(await run('mirrored', fence('in_ccm="0" crmd="0" join="down" expected="down"'))).toBe('7\none');
  });

  it('keeps waiting while it is only lost', async () => {
    expect(await run('mirrored', fence('in_ccm="0" crmd="0" join="down" expected="member"'))).toBe('124');
  });
});
