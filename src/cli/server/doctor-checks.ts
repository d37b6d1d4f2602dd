// The core's checks of `farm doctor`, in the order of its output. Those of the features follow.
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { truePath } from '../../base/files/mounts.ts';
import { isWithin } from '../../base/files/paths.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { DiskActivity } from '../../config/disks/activity.ts';
import { diskHolding, missingDisks, servedParts } from '../../config/disks/missing.ts';
import type { Farm } from '../../config/farm.ts';
import { withAccounts } from '../../config/users/server-account-files.ts';
import { conflictSummary } from '../../conflicts/commands/find.ts';
import { conflictFindings } from '../../conflicts/findings.ts';
import { bottleneckFindings, isApartFromState } from '../../doctor/disks/bottlenecks.ts';
import { fullSharedPathFinding } from '../../doctor/disks/shared-space.ts';
import { spaceFindings } from '../../doctor/disks/space.ts';
import { diskFindings } from '../../doctor/disks/stalls.ts';
import type { Finding } from '../../doctor/finding.ts';
import { cpuFindings } from '../../doctor/hardware/cpus.ts';
import { deviceFindings } from '../../doctor/hardware/devices.ts';
import { lackingDeviceFindings } from '../../doctor/hardware/lacking-devices.ts';
import { moduleOptionFindings } from '../../doctor/hardware/module-options.ts';
import { imageFindings } from '../../doctor/images/built-images.ts';
import { containerFindings } from '../../doctor/images/containers.ts';
import { pendingIdChangeFindings } from '../../doctor/images/id-changes.ts';
import { imageContentFindings } from '../../doctor/images/image-contents.ts';
import { imageSecretFindings } from '../../doctor/images/image-secrets.ts';
import { streamingFindings } from '../../doctor/images/streaming.ts';
import { imagesLacking } from '../../doctor/images-lacking.ts';
import { optionFindings } from '../../doctor/network/dhcp-options.ts';
import { flowControlFindings } from '../../doctor/network/flow-control.ts';
import { arpTableFindings, networkFindings, serverFirewallFindings } from '../../doctor/network/networks.ts';
import { portFindings } from '../../doctor/network/ports.ts';
import { forgetFindings } from '../../doctor/nodes/forget.ts';
import { managedFileFindings } from '../../doctor/nodes/managed-files.ts';
import { ineffectiveImageFindings, ineffectiveOverlayFindings } from '../../doctor/nodes/overlays.ts';
import { disruptionFindings, nodeFindings, overlayFindings } from '../../doctor/nodes/problems.ts';
import { shimFindings } from '../../doctor/nodes/shim.ts';
import {
  clockFinding,
  keyFinding,
  privilegeFindings,
  serverUserFindings,
  serviceFindings,
  startFindings,
} from '../../doctor/server/machine.ts';
import {
  missingCriuLibraryFinding,
  missingDeputyFinding,
  missingPackFinding,
  nativeModuleFindings,
  noBootPackFinding,
  programFinding,
} from '../../doctor/server/programs.ts';
import { unitFindings } from '../../doctor/server/units.ts';
import { gatherUpgradeFacts, upgradeFindings } from '../../doctor/server/upgrade.ts';
import { asyncFindings, nodeCountFindings, warningFindings } from '../../doctor/settings.ts';
import type { DoctorCheck, DoctorContext } from '../../feature.ts';
import { unitsDirectory } from '../../host/systemd/unit-install.ts';
import { packProgram } from '../../image/boot/boot-pack.ts';
import { storedImages } from '../../image-store/stored-images.ts';
import type { FarmOverlay } from '../../overlays/farm-overlay.ts';
import { recordedVersions } from '../../roots/private-directories.ts';
import { historyFindings } from '../../users/history-findings.ts';
import { homeFindings } from '../../users/home-findings.ts';
import { passwordFindings } from '../../users/password-findings.ts';
import { builtinOverlays, farmCommandLine, version } from '../package.ts';
import { hasCriuLibrary, hasDeputyProgram } from '../program-files.ts';

interface CoreContext extends DoctorContext {
  /** The overlays as they render now, whatever a running server has. */
  readonly trial: FarmOverlay;
  readonly activity: DiskActivity;
}

export const coreChecks: readonly DoctorCheck<CoreContext>[] = [
  () => [programFinding()],
  nativeModuleFindings,
  () => (hasDeputyProgram() ? [] : [missingDeputyFinding]),
  () => (hasCriuLibrary() ? [] : [missingCriuLibraryFinding]),
  ({ farm }) =>
    packProgram() === undefined ? [missingPackFinding] : imagesLacking(farm, 'usesPeers').map(noBootPackFinding),
  ({ farm, trial }) => streamingFindings(farm, trial.files),
  ({ facts }) => privilegeFindings(facts),
  ({ farm, facts }) => networkFindings(farm, facts),
  ({ farm }) => flowControlFindings(farm),
  ({ facts }) => serviceFindings(facts),
  ({ facts }) => startFindings(facts),
  ({ facts }) => portFindings(facts.ports, facts.serving),
  ({ farm, facts }) => serverFirewallFindings(farm, facts),
  ({ farm, facts }) => imageFindings(farm, facts),
  ({ facts }) => overlayFindings(facts.overlayFaults),
  ({ farm }) => nodeCountFindings(farm),
  ({ farm }) => warningFindings(farm),
  ({ farm }) => optionFindings(farm),
  ({ farm, facts }) => arpTableFindings(farm, facts),
  ({ farm, facts }) => serverUserFindings(farm, facts),
  ({ farm, facts }) => spaceFindings(farm, facts.disks),
  ({ facts }) => facts.fullSharedPaths.map(fullSharedPathFinding),
  ({ farm }) => asyncFindings(farm),
  ({ farm, facts }) => [keyFinding(farm, facts)],
  ({ facts }) => [clockFinding(facts)],
  () => unitFindings(unitsDirectory, farmCommandLine()),
  ({ farm, status, facts: { isServiceEnabled: isService = false }, trial }) =>
    upgradeFindings(status, gatherUpgradeFacts(farm, trial, { builtinOverlays, version: version(), isService })),
  ({ farm, trial }) => ineffectiveOverlayFindings(farm, trial),
  ({ farm, trial }) => ineffectiveImageFindings(farm, trial),
  ({ farm, trial }) => deviceFindings(farm, trial),
  ({ farm }) => imageContentFindings(farm),
  ({ farm, trial }) => moduleOptionFindings(farm, trial.files),
  ({ farm }) => managedFileFindings(farm),
  ({ farm, trial }) => containerFindings(farm, trial),
  ({ farm }) => storedImages(farm.directory).flatMap(({ versions }) => versions.flatMap(imageSecretFindings)),
  ({ farm, status }) => pendingIdChangeFindings(farm, status.nodes, recordedVersions),
  ({ farm }) => shimFindings(farm),
  ({ farm }) => forgetFindings(farm),
  ({ status }) => (status.serving ? nodeFindings(status.nodes, Date.now()) : []),
  ({ farm, status }) => lackingDeviceFindings(farm, status.nodes),
  ({ status }) => disruptionFindings(status),
  async ({ farm }) => conflictFindings(await conflictSummary(farm.directory, farm.nodes, { rescan: 'written' })),
  ({ status }) => cpuFindings(status.cpuKinds ?? []),
  ({ farm, activity }) => diskFindings(activity, farm.directory),
  ({ farm, facts }) => storageFindings(farm, facts.serverAccounts?.kind !== 'failed'),
  ({ farm, facts, trial }) =>
    passwordFindings(facts.serverAccounts?.kind === 'failed' ? farm : withAccounts(farm), trial.files),
  ({ farm, activity }) =>
    bottleneckFindings(farm, activity, {
      now: Date.now(),
      cpus: availableParallelism(),
      isApartFromState: (path) => isApartFromState(farm.directory, path),
    }),
];

/** While their disk is missing, nothing is known about the homes. */
function storageFindings(farm: Farm, hasAccounts: boolean): readonly Finding[] {
  const parts = servedParts(farm);
  const findings = missingDisks(farm.directory, parts).map((disk): Finding => {
    const isNeeded =
      isWithin(disk.path, truePath(stateDirectory(farm.directory))) ||
      parts.some((part) => diskHolding([disk], join(farm.directory, part)));
    return { check: 'disks', state: isNeeded ? 'bad' : 'warn', message: disk.error.message, hint: disk.error.hint };
  });
  if (!hasAccounts || findings.some(({ state }) => state === 'bad')) return findings;
  return [...findings, ...homeFindings(withAccounts(farm)), ...historyFindings(farm)];
}
