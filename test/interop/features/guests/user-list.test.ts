// Tests with the real D-Bus that a login screen which offers guests gets no names from AccountsService.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { featureFiles } from '../../../support/feature-files.ts';
import { temporaryDirectory } from '../../../vfs/fixtures.ts';

const config = `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { guest: true } }
nodes: { n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.11 } }
`;
const accounts = 'org.freedesktop.Accounts';

/** Calls a method as the greeter's user, on a bus of its own. The bus tries to start the service for a call that it allows. */
function errorOf(method: string): string | undefined {
  const directory = temporaryDirectory();
  const policy = featureFiles('guests', config, 'n1').find(({ path }) => path.startsWith('etc/dbus-1/system.d/'))?.text;
  writeFileSync(
    join(directory, 'farm.conf'),
    policy?.replace('"lightdm"', `"${userInfo().username}"`) ?? '<busconfig/>',
  );
  writeFileSync(join(directory, `${accounts}.service`), `[D-BUS Service]\nName=${accounts}\nExec=/bin/false\n`);
  writeFileSync(
    join(directory, 'bus.conf'),
    `<busconfig>
      <listen>unix:dir=${directory}</listen>
      <servicedir>${directory}</servicedir>
      <policy context="default"><allow send_destination="*"/><allow receive_sender="*"/></policy>
      <include>farm.conf</include>
    </busconfig>`,
  );
  const call = ['--print-reply', `--dest=${accounts}`, '/org/freedesktop/Accounts', `${accounts}.${method}`];
  const args = ['--config-file', join(directory, 'bus.conf'), 'dbus-send', ...call];
  const { stderr } = spawnSync('dbus-run-session', args, { encoding: 'utf8' });
  return /^Error org\.freedesktop\.DBus\.Error\.([\w.]+)/m.exec(stderr)?.[1];
}

it('refuses the list of users, and nothing else', () => {
  expect(errorOf('ListCachedUsers')).toBe('AccessDenied');
  expect(errorOf('FindUserByName')).toBe('Spawn.ChildExited');
});
