// The systemd service of a farm, line by line.

import { describe, expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { serviceText } from '../../support/server-units.ts';

function unit(user?: string, shared = '', directory = '/srv/lab'): readonly string[] {
  const text = `name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { ${shared} } }
`;
  return serviceText(parseFarm(text, directory), { program: ['/usr/bin/node', '/usr/bin/farm'], user }).split('\n');
}
const network = 'CAP_NET_BIND_SERVICE CAP_NET_RAW CAP_NET_ADMIN';
const files = 'CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_MKNOD';

describe('the service', () => {
  it('runs the server with write access to this farm only', () => {
    expect(unit()).toEqual(
      expect.arrayContaining([
        'ExecStart=/usr/bin/node /usr/bin/farm -C /srv/lab serve',
        'ReadWritePaths=/srv/lab',
        'ProtectSystem=strict',
        'PrivateTmp=yes',
      ]),
    );
  });

  it.each([
    ['root', undefined, '', `CapabilityBoundingSet=${network} ${files}`, undefined],
    ['a user', 'farm', '', `CapabilityBoundingSet=${network}`, `AmbientCapabilities=${network}`],
    [
      'a user with shared paths',
      'farm',
      'shared: [/home]',
      `CapabilityBoundingSet=${network} ${files}`,
      `AmbientCapabilities=${network} ${files}`,
    ],
  ])('gives %s the capabilities that are needed', (_name, user, shared, bounding, ambient) => {
    const lines = unit(user, shared);
    expect(lines).toContain(bounding);
    expect(lines.find((line) => line.startsWith('Ambient'))).toBe(ambient);
    expect(lines.includes(`User=${user}`)).toBe(user !== undefined);
  });

  it("grants access to the server's password hashes only if nodes need passwords or account locks", () => {
    const lines = (wanted: string, user?: string, hasShadowGroup = false): readonly string[] => {
      const text = `name: lab\nsealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\nusers_from_server: ${wanted}\n`;
      return serviceText(parseFarm(text, '/srv/lab'), { program: ['/usr/bin/farm'], user, hasShadowGroup }).split('\n');
    };
    expect(lines('{ uids: 1000-59999, passwords: true }', 'farm')).toContain('SupplementaryGroups=shadow');
    expect(lines('{ uids: 1000-59999, passwords: true }')).not.toContain('SupplementaryGroups=shadow');
    expect(lines('1000-59999', 'farm', true)).toContain('SupplementaryGroups=shadow');
    expect(lines('1000-59999', 'farm')).not.toContain('SupplementaryGroups=shadow');
  });

  it('allows creating device files only if nodes may create them', () => {
    expect(unit()).toContain('PrivateDevices=yes');
    expect(unit(undefined, 'shared: [/home]')).not.toContain('PrivateDevices=yes');
  });

  it.each([
    ['/srv/my lab', '"/srv/my lab"', '"/srv/my lab"'],
    ['/srv/50%', '/srv/50%%', '/srv/50%%'],
    ['/srv/$HOME', '/srv/$$HOME', '/srv/$HOME'],
    ['/srv/a"b\\c', '"/srv/a\\"b\\\\c"', '"/srv/a\\"b\\\\c"'],
  ])('escapes the directory %s for systemd', (directory, asWord, asPath) => {
    expect(unit(undefined, '', directory)).toEqual(
      expect.arrayContaining([`ExecStart=/usr/bin/node /usr/bin/farm -C ${asWord} serve`, `ReadWritePaths=${asPath}`]),
    );
  });

  it('has no private /tmp if the farm is in /tmp', () => {
    expect(unit(undefined, '', '/tmp/lab')).not.toContain('PrivateTmp=yes');
  });
});
