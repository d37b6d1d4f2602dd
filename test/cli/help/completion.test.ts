// Tests shell completion.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterAll, describe, expect, it } from 'vitest';
import { FarmError } from '../../../src/base/errors.ts';
import { overlayCommand } from '../../../src/cli/files/overlay.ts';
import { completionCommand, completions } from '../../../src/cli/help/completion.ts';
import { imageCommand } from '../../../src/cli/images/image.ts';
import { bootCommand } from '../../../src/cli/nodes/boot.ts';
import { nodeCommand } from '../../../src/cli/nodes/node.ts';

const lab = mkdtempSync(join(tmpdir(), 'farm-completion-'));
afterAll(() => rmSync(lab, { recursive: true }));
writeFileSync(
  join(lab, 'farm.yaml'),
  `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: {}, gpu: {} }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10, tags: [big] }
  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.11 }
`,
);
const program = new Command('farm')
  .option('-C, --directory <dir>')
  .addCommand(nodeCommand())
  .addCommand(bootCommand())
  .addCommand(completionCommand());
const offered = async (line: string, above = program): Promise<string> =>
  (await completions(above, line.split(' '), () => lab)).join(' ');

describe('tab completion', () => {
  it.each([
    ['', 'node boot completion'],
    ['b', 'boot'],
    ['-C /srv/lab b', 'boot'],
    ['node s', 'show set'],
    ['node set ', 'all n1 n2 @big %default %gpu'],
    ['node set n1 @', '@big'],
    ['node list --f', '--fold'],
    ['node list -x n', 'n1 n2'],
    ['node show a', 'all'],
    ['node show %g', '%gpu'],
    ['node import --format d', 'dhcpd dnsmasq'],
    ['node import --profile g', 'gpu'],
    ['node import l', ''],
    ['boot n2 --o', '--once'],
    ['completion z', 'zsh'],
    ['nonsense x', ''],
  ])('completes %j: %s', async (line, words) => {
    expect(await offered(line)).toBe(words);
  });

  it('offers images, and versions once partly typed', async () => {
    for (const version of ['debian-13/0123456789ab', 'render/ba9876543210'])
      mkdirSync(join(lab, 'images', version), { recursive: true });
    const image = new Command('farm').addCommand(imageCommand());
    expect(await offered('image verify ', image)).toBe('debian-13 render');
    expect(await offered('image diff debian-13 re', image)).toBe('render');
    expect(await offered('image diff debian-13/', image)).toBe('debian-13/0123456789ab');
  });

  it('offers overlay files by their paths on nodes', async () => {
    const overlay = new Command('farm').addCommand(overlayCommand());
    expect(await offered('overlay show etc/ho', overlay)).toBe('etc/hostname etc/hosts');
    expect(await offered('overlay show ', overlay)).not.toContain('$');
  });

  it('offers no nodes outside a farm', async () => {
    const nowhere = (): string => {
      throw new FarmError('farm.missing', 'no farm.yaml here');
    };
    expect(await completions(program, ['node', 'set', ''], nowhere)).toEqual([]);
  });
});
