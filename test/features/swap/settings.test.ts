// The key `swap`: what it accepts, and what nodes and the server's unit get.

import { expect, it } from 'vitest';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { templateValues } from '../../../src/overlays/values.ts';
import { renderOverlay } from '../../../src/templating/render.ts';
import { readOverlaySources } from '../../../src/templating/sources.ts';
import { openUnlessStated } from '../../support/open-farm.ts';
import { serviceText } from '../../support/server-units.ts';

const farmWith = (lines: string) =>
  parseFarm(
    openUnlessStated(`name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n${lines}\n`),
    '/srv/lab',
  );

function units(lines: string): readonly string[] {
  const sources = readOverlaySources(builtinOverlays);
  return renderOverlay(sources, templateValues(farmWith(lines), Buffer.alloc(32), ''))
    .flatMap(({ path }) => /^etc\/systemd\/system\/(.*(?:swap|zram|len[dt]).*)/.exec(path)?.[1] ?? [])
    .sort();
}

it('gives nodes only zram by default, and nothing if that is off', () => {
  expect(units('')).toEqual(['farm-zram.service', 'multi-user.target.wants/farm-zram.service']);
  expect(units('swap: { zram: false }')).toEqual([]);
});

it('lets nodes lend only with peers', () => {
  expect(units('swap: { server: 1g }')).not.toContain('farm-lend.socket');
  expect(units('swap: { peers: 1g }')).toContain('farm-lend.socket');
});

it("keeps the server's exports when its service restarts", () => {
  const unit = (lines: string) => serviceText(farmWith(lines), { program: ['/usr/bin/farm'], user: undefined });
  expect(unit('swap: { server: 1g }')).toContain('KillMode=process');
  expect(unit('')).not.toContain('KillMode');
});

it('refuses a size without a unit, and peers in a sealed farm', () => {
  expect(() => farmWith('swap: { server: 512 }')).toThrow('at least 16m');
  expect(() => farmWith('sealed: true\nswap: { peers: 1g }')).toThrow('`sealed` and `swap.peers` exclude each other');
  expect(farmWith('sealed: true\nswap: { server: 1g }').swap).toEqual({ zram: true, server: 2 ** 30, peers: 0 });
});
