// What `farm doctor` makes of the output of Pacemaker 3.0, Corosync 3.1 and DRBD 8.4, shortened to what it reads.
import { expect, it } from 'vitest';
import type { HaFacts } from '../../../src/features/ha/facts.ts';
import { haFindings } from '../../../src/features/ha/findings.ts';

const outputs = {
  status: `<nodes>
    <node name="one" id="1" online="true" standby="false" standby_onfail="false" maintenance="false"/>
    <node name="two" id="2" online="true" standby="false" standby_onfail="false" maintenance="false"/>
  </nodes>
  <resource id="farm-service" resource_agent="systemd:farm" role="Started" managed="true" failed="false">
    <node name="one" id="1" cached="true"/>
  </resource>`,
  cib: `<crm_config>
    <nvpair id="a" name="have-watchdog" value="true"/>
    <nvpair id="b" name="stonith-enabled" value="true"/>
    <nvpair id="c" name="stonith-watchdog-timeout" value="30"/>
  </crm_config>
  <constraints>`,
  quorum: 'Expected votes:   3\nHighest expected: 3\nTotal votes:      3\nQuorum:           2\n',
  drbd: 'Connected\nUpToDate/UpToDate\n        protocol        \tC; # default\n            fencing         \tresource-and-stonith;\n',
};

const healthy: HaFacts = {
  status: { text: outputs.status },
  cib: { text: outputs.cib },
  quorum: { text: outputs.quorum },
  drbd: { text: outputs.drbd },
  peer: { name: 'two', skewMs: 0, differences: [] },
  elsewhere: [],
};

function problems(change: Partial<HaFacts>): string {
  return haFindings({ ...healthy, ...change })
    .flatMap(({ state, check, message }) => (state === 'ok' ? [] : `${state} ${check}: ${message}`))
    .join('\n');
}

it('is content with a healthy pair, also on shared storage or with fence agents', () => {
  expect(haFindings(healthy).map(({ state }) => state)).toEqual(Array(6).fill('ok'));
  expect(problems({ drbd: undefined })).toBe('');
  expect(problems({ cib: { text: '<primitive id="f" class="stonith" type="fence_apc_snmp">' } })).toBe('');
});

it.each([
  ['status', 'id="2" online="true"', 'id="2" online="false"', 'warn pacemaker: two is off or in standby'],
  ['status', 'standby="false"', 'standby="true"', 'warn pacemaker: one is off or in standby'],
  ['status', 'managed="true"', 'managed="false"', 'warn pacemaker: Pacemaker is in maintenance'],
  ['status', 'farm-service', 'other', 'bad pacemaker: Pacemaker does not run this farm'],
  ['status', '</nodes>', '<failure op_key="x_start_0" node="two"/>', 'warn pacemaker: x_start_0 has failed on two'],
  ['quorum', 'Total votes:      3', 'Total votes:      2', 'warn votes: only 2 of 3'],
  ['quorum', 'Expected votes:   3', 'Expected votes:   2', 'bad votes: Corosync expects 2 votes'],
  ['cib', 'enabled" value="true"', 'enabled" value="false"', 'bad fencing: fencing is off'],
  ['cib', 'watchdog" value="true"', 'watchdog" value="false"', 'bad fencing: .* there is neither'],
  ['cib', 'value="30"', 'value="0"', 'bad fencing: .* there is neither'],
  ['cib', '</crm', '<nvpair name="no-quorum-policy" value="ignore"/></crm', 'bad fencing: a server without quorum'],
  ['cib', '<constraints>', '<rsc_location id="drbd-fence-by-handler-farm">', 'warn drbd: the disks are in sync, but'],
  ['drbd', '/UpToDate', '/Inconsistent', 'warn drbd: the two disks are not in sync: Connected, UpToDate/Inconsistent'],
  ['drbd', 'Connected', 'StandAlone', 'bad drbd: DRBD has given up connecting'],
  ['drbd', '\tC;', '\tA;', 'bad drbd: DRBD is not set to protocol C'],
  ['drbd', 'resource-and-stonith', 'dont-care', 'bad drbd: DRBD is not set to protocol C with fencing'],
] as const)('notices when %s has, for %s, %s', (name, from, to, problem) => {
  expect(problems({ [name]: { text: outputs[name].replace(from, to) } })).toMatch(new RegExp(`^${problem}[^\n]*$`));
});

it('reports a program that fails, a clock that is off and a server that lets nobody in', () => {
  expect(problems({ status: { error: 'crm_mon is not installed' } })).toBe('bad pacemaker: crm_mon is not installed');
  expect(problems({ peer: { name: 'two', skewMs: 4200, differences: [] } })).toBe(
    'warn clocks: the clock of two differs by 4 s',
  );
  expect(problems({ peer: { name: 'two', error: 'denied' } })).toBe(
    'warn servers: this server cannot be compared with two: denied',
  );
});
