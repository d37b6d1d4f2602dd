// Tests who gets a tunnel, what farm.yaml allows beside `sealed`, and what farm doctor says about it.
import { describe, expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { admit } from '../../../src/features/sealed/admission.ts';
import { type SealFacts, sealFindings } from '../../../src/features/sealed/findings.ts';
import type { NodeSeal } from '../../../src/features/sealed/seal-status.ts';

const farmWith = (lines: string) =>
  parseFarm(
    `name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24, range: 10.11.0.11-10.11.0.99 } }\n${lines}\n`,
    '/farm',
  );

describe('a machine that asks for a tunnel', () => {
  it.each([
    ['enrolls its TPM at the first boot', undefined, 'a', true, { tpm: 'a', needsSilence: true }],
    ['enrolls the lack of one', undefined, undefined, true, { tpm: null, needsSilence: true }],
    ['cannot enroll a TPM later by itself', null, 'a', true, { tpm: null, needsSilence: true }],
    ['replaces a live tunnel with the enrolled TPM', 'a', 'a', false, { tpm: 'a', needsSilence: false }],
    ['is refused with another TPM', 'a', 'b', true, { kind: 'refuse' }],
    ['is refused without the enrolled TPM', 'a', undefined, true, { kind: 'refuse' }],
    ['is refused without TPM and DHCP', null, undefined, false, { kind: 'refuse' }],
    ['cannot enroll without DHCP', undefined, 'a', false, { kind: 'refuse' }],
  ])('%s', (_, enrolled, quotedBy, followsDhcp, expected) => {
    expect(admit({ node: 'n1', enrolled, quotedBy, followsDhcp })).toMatchObject(expected);
  });
});

it('farm.yaml with `sealed` and `batch` is refused, naming both', () => {
  expect(() => farmWith('sealed: true\nbatch: slurm')).toThrow('`sealed` and `batch` exclude each other');
});

describe('farm doctor', () => {
  const node = (id: number, seal: NodeSeal) =>
    ({ name: `n${id}`, id, address: `10.11.0.${id}`, stage: 'up', seal }) as const;
  const fine: SealFacts = {
    missingPackages: [],
    imagesWithoutTunnel: [],
    status: { nodes: [node(1, { attested: true, secureBoot: true })] },
  };

  it('says nothing about an unsealed farm', () => {
    expect(sealFindings(farmWith('sealed: false'), fine)).toEqual([]);
  });

  it('confirms a sealed farm that lacks nothing', () => {
    expect(sealFindings(farmWith('sealed: true'), fine)).toMatchObject([{ state: 'ok' }]);
  });

  it('names everything that is missing', () => {
    const nodes = [
      node(1, { attested: false, secureBoot: false }),
      node(2, { attested: true, secureBoot: false }),
      node(3, {}),
    ];
    const facts = { missingPackages: ['wireguard-tools'], imagesWithoutTunnel: ['classroom'], status: { nodes } };
    expect(sealFindings(farmWith('sealed: true\nunknown: register'), facts)).toMatchObject([
      { state: 'bad', hint: 'apt-get install wireguard-tools' },
      { state: 'bad', hint: expect.stringContaining('farm image update classroom') },
      { state: 'warn', message: expect.stringContaining('unknown: register') },
      { state: 'warn', message: expect.stringMatching(/^n1: the PC has no TPM/) },
      { state: 'warn', message: expect.stringMatching(/^n\[1-2\]: Secure Boot is off/) },
    ]);
  });
});
