// Judges whether the other server could take over now, for `farm doctor`.
import type { Finding } from '../../doctor/finding.ts';
import type { HaFacts, Output, PeerFacts } from './facts.ts';

/**
 * The largest accepted difference between the servers' clocks. Files carry the server's time, and WireGuard refuses a
 * handshake that is older than the last one.
 */
const maxSkewMs = 1000;

export function haFindings({ status, cib, quorum, drbd, peer, elsewhere }: HaFacts): readonly Finding[] {
  return [
    judge('pacemaker', status, checkServers),
    judge('votes', quorum, checkVotes),
    judge('fencing', cib, checkFencing),
    ...(drbd === undefined ? [] : [judge('drbd', drbd, (text) => checkMirror(text, cib))]),
    ...checkPeer(peer),
    ...elsewhere.map((path) => ({
      check: 'storage',
      ...bad(`${path} is on another disk, which does not move to the other server`, "move it onto the farm's disk"),
    })),
  ];
}

type Verdict = Omit<Finding, 'check'>;

function ok(message: string): Verdict {
  return { state: 'ok', message };
}

function warning(message: string, hint: string): Verdict {
  return { state: 'warn', message, hint };
}

function bad(message: string, hint: string): Verdict {
  return { state: 'bad', message, hint };
}

function judge(check: string, output: Output, decide: (text: string) => Verdict): Finding {
  const hint = 'run farm doctor as root; if that does not help, check: systemctl status corosync pacemaker';
  return { check, ...('text' in output ? decide(output.text) : bad(output.error, hint)) };
}

/** Returns the attributes of each XML element of this name. */
function elements(xml: string, tag: string): readonly ReadonlyMap<string, string>[] {
  return [...xml.matchAll(new RegExp(`<${tag} ([^>]*)>`, 'g'))].map(
    ([, all = '']) => new Map(all.matchAll(/([\w-]+)="([^"]*)"/g).map(([, name = '', value = '']) => [name, value])),
  );
}

function checkServers(status: string): Verdict {
  const resource = elements(status, 'resource').find((each) => each.get('id') === 'farm-service');
  if (resource === undefined)
    return bad('Pacemaker does not run this farm', 'load the cib.xml that farm unit --ha writes, using cibadmin');
  if (resource.get('managed') === 'false')
    return warning(
      'Pacemaker is in maintenance mode, and will not move the farm',
      "switch Pacemaker's maintenance mode off when your work is done",
    );
  const servers = elements(status, 'node').filter((each) => each.has('online'));
  const away = servers.find((each) => each.get('online') !== 'true' || each.get('standby') === 'true');
  if (away !== undefined)
    return warning(
      `${away.get('name')} is off or in standby, and cannot take over`,
      'start that server, or end its standby mode by running there: crm_standby -D',
    );
  const [failure] = elements(status, 'failure');
  if (failure !== undefined)
    return warning(
      `${failure.get('op_key')} has failed on ${failure.get('node')}`,
      'find the cause with crm_mon -1, then run: crm_resource --cleanup',
    );
  return ok(`${servers.map((each) => each.get('name')).join(' and ')} are online`);
}

function checkVotes(quorum: string): Verdict {
  const count = (label: string): number => Number(new RegExp(`^${label} votes: +(\\d+)`, 'm').exec(quorum)?.[1] ?? 0);
  const expected = count('Expected');
  const total = count('Total');
  if (expected !== 3)
    return bad(`Corosync expects ${expected} votes, not 3`, 'use the corosync.conf that farm unit --ha writes');
  if (total === expected) return ok('3 of 3');
  return warning(
    `only ${total} of 3 votes are present, so the next failure stops the farm`,
    'find the missing machine with corosync-quorumtool -s, and start it',
  );
}

function checkFencing(cib: string): Verdict {
  const properties = /<crm_config>.*<\/crm_config>/s.exec(cib)?.[0] ?? '';
  const property = (name: string): string | undefined =>
    elements(properties, 'nvpair')
      .find((pair) => pair.get('name') === name)
      ?.get('value');
  const danger = "both servers could write to the farm's disk at once";
  if (/^(?:false|no|n|off|0)$/i.test(property('stonith-enabled') ?? ''))
    return bad(`fencing is off, so ${danger}`, 'crm_attribute --name stonith-enabled --update true');
  if (property('no-quorum-policy') === 'ignore')
    return bad(`a server without quorum keeps running, so ${danger}`, 'crm_attribute --name no-quorum-policy --delete');
  const devices = elements(cib, 'primitive').filter((each) => each.get('class') === 'stonith');
  if (devices.length > 0) return ok(`by ${[...new Set(devices.map((each) => each.get('type')))].join(' and ')}`);
  if (property('have-watchdog') === 'true' && Number.parseInt(property('stonith-watchdog-timeout') ?? '0', 10) !== 0)
    return ok('by watchdog');
  return bad(
    'a failed server cannot be stopped, because there is neither a watchdog nor a fence agent',
    'install sbd, and check /dev/watchdog',
  );
}

function checkMirror(drbd: string, cib: Output): Verdict {
  const [connection, disks] = drbd.split('\n');
  if (!/\bprotocol\s+C;/.test(drbd) || !/\bfencing\s+resource-and-stonith;/.test(drbd))
    return bad(
      'DRBD is not set to protocol C with fencing, so a failover can lose writes',
      'use the farm.res that farm unit --ha writes',
    );
  if (connection === 'StandAlone')
    return bad(
      'DRBD has given up connecting, so the other server falls behind and cannot take over',
      'find the cause with journalctl -k -g drbd; unless it is a split ' +
        'brain, run on both servers: drbdadm adjust farm',
    );
  if (connection !== 'Connected' || disks !== 'UpToDate/UpToDate')
    return warning(
      `the two disks are not in sync: ${connection}, ${disks}`,
      'watch the progress with cat /proc/drbd; if there is none, check the link between the servers',
    );
  const bans = 'text' in cib ? elements(cib.text, 'rsc_location') : [];
  const ban = bans.map((each) => each.get('id')).find((id) => id?.startsWith('drbd-fence-by-handler'));
  if (ban === undefined) return ok('in sync');
  return warning(
    'the disks are in sync, but the other server is still barred from taking over',
    `cibadmin --delete --xml-text '<rsc_location id="${ban}"/>'`,
  );
}

function checkPeer(peer: PeerFacts): readonly Finding[] {
  const { name } = peer;
  const check = 'servers';
  if ('error' in peer)
    return [
      {
        check,
        ...warning(
          `this server cannot be compared with ${name}: ${peer.error}`,
          `let root log in there without a prompt; test it with: ssh ${name} true`,
        ),
      },
    ];
  const { skewMs, differences } = peer;
  const clocks =
    skewMs > maxSkewMs
      ? warning(
          `the clock of ${name} differs by ${Math.round(skewMs / 1000)} s`,
          'run on both servers: timedatectl set-ntp true',
        )
      : ok(`${name} has the same time`);
  const sameness =
    differences.length > 0
      ? bad(`this server and ${name} differ in: ${differences.join(', ')}`, 'make these the same on both servers')
      : ok(`${name} has the same version and files`);
  return [
    { check: 'clocks', ...clocks },
    { check, ...sameness },
  ];
}
