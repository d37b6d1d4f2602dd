// The checks of `farm doctor` for `sealed: true`. Pure.

import { installCommand } from '../../base/installed/packages.ts';
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { isSealed } from './trust.ts';

export interface SealFacts {
  /** Debian packages that the tunnels need and this server lacks. */
  readonly missingPackages: readonly string[];
  /** Images in use whose initramfs cannot open a tunnel. */
  readonly imagesWithoutTunnel: readonly string[];
  readonly status: Pick<FarmStatus, 'seal' | 'nodes'>;
}

const check = 'sealed';

export function sealFindings(
  farm: Farm,
  { missingPackages, imagesWithoutTunnel, status }: SealFacts,
): readonly Finding[] {
  const pending = status.seal?.pending;
  const findings: Finding[] =
    pending === undefined ? [] : [{ check, state: 'warn', message: pending.reason, hint: pending.hint }];
  if (!isSealed(farm)) return findings;
  if (missingPackages.length > 0)
    findings.push({
      check,
      state: 'bad',
      message: `a sealed farm needs these packages, which are not installed: ${missingPackages.join(', ')}`,
      hint: installCommand(...missingPackages),
    });
  for (const image of imagesWithoutTunnel)
    findings.push({
      check,
      state: 'bad',
      message: `the image ${image} cannot open a tunnel: it is too old, or lacks farm-pack or the module wireguard`,
      hint: `as root, run: farm image update ${image}; if its kernel has no such module, build it with another`,
    });
  if (farm.networks.some(({ unknown }) => unknown.kind === 'register'))
    findings.push({
      check,
      state: 'warn',
      message: 'with `unknown: register`, any machine that is plugged in can become a node',
      hint: 'remove that setting from farm.yaml once all PCs are added',
    });
  findings.push(...nodeFindings(status.nodes));
  return findings.length > 0 ? findings : [{ check, state: 'ok', message: 'nothing is missing' }];
}

function nodeFindings(nodes: readonly NodeStatus[]): readonly Finding[] {
  const about = (selects: (node: NodeStatus) => boolean, message: string, hint: string): readonly Finding[] => {
    const names = nodes.filter(selects).map(({ name }) => name);
    return names.length === 0 ? [] : [{ check, state: 'warn', message: `${foldNames(names)}: ${message}`, hint }];
  };
  return [
    ...about(
      ({ seal }) => seal?.attested === false && seal.tpmFailed === true,
      'the TPM does not sign, so a laptop with the MAC address can pose as the PC while it is off',
      "the PC's screen shows the cause as it boots; once that is solved, run: farm " +
        'node enroll NODE. Clearing a TPM can lock a BitLocker disk',
    ),
    ...about(
      ({ seal }) => seal?.attested === false && seal.tpmFailed !== true,
      'the PC has no TPM, so a laptop with the MAC address can pose as the PC while it is off',
      'if the firmware setup has a TPM 2.0 (PTT, fTPM), switch it on and run: farm node enroll NODE',
    ),
    ...about(
      ({ seal }) => seal?.secureBoot === false,
      'Secure Boot is off, so a rogue boot server can start any kernel',
      'switch it on in the firmware setup, and set a firmware password; if the PC has a BitLocker disk, suspend BitLocker first',
    ),
  ];
}
