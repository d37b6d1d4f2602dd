// Tests the arguments that ipmitool gets, and that no password is among them.
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { powerByIpmi, stateIn } from '../../src/power/ipmi.ts';
import { fakeShellProgram } from '../support/on-path.ts';

const tool = fakeShellProgram(
  'ipmitool',
  /* sh */ `here=$(dirname "$0") word='' file=''
for next; do
    [ "$word" != -f ] || file=$next
    word=$next
done
echo geheim | cmp -s - "$file" || { echo 'RAKP 2 HMAC is invalid' >&2 && exit 1; }
case " $* " in *' ADMINISTRATOR '*) ! grep . "$here/refusal" >&2 || exit 1 ;; esac
case $word in
    status) echo "Chassis Power is $(cat "$here/state")" && exit ;;
    off) printf off >"$here/state" ;;
    *) printf on >"$here/state" ;;
esac
echo "Chassis Power Control: $word"`,
);
const { directory } = tool;
const passwordFile = join(directory, 'bmc');
const power = { kind: 'ipmi', address: '10.9.0.1', user: 'admin', password_file: 'bmc' } as const;
const at = (state: string): void => writeFileSync(join(directory, 'state'), state);
const refuseAdministrator = (message: string): void => writeFileSync(join(directory, 'refusal'), message);

beforeEach(() => {
  refuseAdministrator('');
  writeFileSync(passwordFile, 'geheim\n');
  chmodSync(passwordFile, 0o600);
  at('on');
});
afterAll(() => tool.remove());

describe('power by IPMI', () => {
  it.each([
    ['on', 'status', ['status'], { kind: 'state', state: 'on' }],
    ['off', 'status', ['status'], { kind: 'state', state: 'off' }],
    ['off', 'on', ['status', 'on'], { kind: 'told', detail: 'Chassis Power Control: on' }],
    ['on', 'on', ['status'], { kind: 'told', detail: 'is on already' }],
    ['on', 'off', ['status', 'off'], { kind: 'told', detail: 'Chassis Power Control: off' }],
    ['on', 'shutdown', ['status', 'soft'], { kind: 'told', detail: 'Chassis Power Control: soft' }],
    ['on', 'cycle', ['status', 'cycle'], { kind: 'told', detail: 'Chassis Power Control: cycle' }],
    ['off', 'cycle', ['status', 'on'], { kind: 'told', detail: 'Chassis Power Control: on' }],
  ] as const)('a machine that is %s, %s: %j', async (state, order, asked, outcome) => {
    at(state);
    const before = tool.calls().length;
    expect(await powerByIpmi(power, order, directory)).toEqual(outcome);
    const calls = tool.calls().slice(before);
    expect(calls).toEqual(
      asked.map((word) => [
        '-I',
        'lanplus',
        '-H',
        '10.9.0.1',
        '-U',
        'admin',
        '-f',
        passwordFile,
        '-L',
        'ADMINISTRATOR',
        '-v',
        'chassis',
        'power',
        word,
      ]),
    );
    expect(JSON.stringify(calls)).not.toContain('geheim');
  });

  it('quotes ipmitool errors other than refusals', async () => {
    refuseAdministrator('Node busy');
    await expect(powerByIpmi(power, 'on', directory)).rejects.toThrow(/ipmitool ended with 1:\s+Node busy/);
  });

  it.each([
    'Set Session Privilege Level to ADMINISTRATOR failed: Unknown (0x81)',
    'RAKP 2 message indicates an error : unauthorized role requested',
  ])('logs in as operator after "%s", unless farm.yaml names the privilege', async (message) => {
    refuseAdministrator(message);
    expect(await powerByIpmi(power, 'off', directory)).toMatchObject({ kind: 'told' });
    const levels = tool.calls().map((args) => args[args.indexOf('-L') + 1]);
    expect(levels.slice(-3)).toEqual(['ADMINISTRATOR', 'OPERATOR', 'OPERATOR']);
    await expect(powerByIpmi({ ...power, privilege: 'administrator' }, 'on', directory)).rejects.toThrow(
      'does not grant user admin the privilege',
    );
  });

  it('reports an unresponsive BMC', async () => {
    refuseAdministrator('Get Auth Capabilities error');
    await expect(powerByIpmi(power, 'on', directory)).rejects.toMatchObject({ code: 'power.silent' });
  });

  it('tries a wrong password only once', async () => {
    const before = tool.calls().length;
    writeFileSync(passwordFile, 'wrong\n');
    await expect(powerByIpmi(power, 'on', directory)).rejects.toThrow('10.9.0.1 refuses the password of user admin');
    expect(tool.calls().length).toBe(before + 1);
  });

  it.each([
    ['is open to others', () => chmodSync(passwordFile, 0o644), /others may read/],
    ['is empty', () => writeFileSync(passwordFile, '\n'), /first line .* is empty/],
  ])('refuses a password file that %s', async (_name, spoil, errorText) => {
    spoil();
    const before = tool.calls().length;
    await expect(powerByIpmi(power, 'on', directory)).rejects.toThrow(errorText);
    expect(tool.calls().length).toBe(before);
  });

  it('names the keys that farm.yaml lacks', async () => {
    await expect(powerByIpmi({ kind: 'ipmi', user: 'admin' }, 'on', directory)).rejects.toThrow(
      '`power.ipmi` has no address, no password_file',
    );
    await expect(powerByIpmi({ ...power, password_file: 'nowhere' }, 'on', directory)).rejects.toThrow(
      /there is no password file/,
    );
  });

  it('reads a state only from the line that ipmitool prints', () => {
    expect(stateIn('Chassis Power is onn\n')).toBe('unknown');
  });
});
