// farm doctor: checks for problems that would prevent nodes from booting.

import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Command } from 'commander';
import { truePath } from '../../base/files/mounts.ts';
import { isWithin } from '../../base/files/paths.ts';
import { loadFarm } from '../../config/config.ts';
import { labDirectory, stateDirectory } from '../../config/directory.ts';
import { type DiskActivity, diskActivityPath, noDiskActivity, readDiskActivity } from '../../config/disks/activity.ts';
import { diskHolding, missingDisks, servedParts } from '../../config/disks/missing.ts';
import { callServer, parseControlResponse } from '../../config/edit/control-client.ts';
import type { Farm } from '../../config/farm.ts';
import { loadParts } from '../../config/features.ts';
import { withAccounts } from '../../config/users/server-account-files.ts';
import { conflictSummary } from '../../conflicts/commands/find.ts';
import { conflictFindings } from '../../conflicts/findings.ts';
import { bootingProfiles } from '../../doctor/booting-nodes.ts';
import { bottleneckFindings, isApartFromState, uncuredBottlenecks } from '../../doctor/disks/bottlenecks.ts';
import { failedSharedPathFindings } from '../../doctor/disks/shared-space.ts';
import { diskFindings, mayBeStalling, stallSeconds } from '../../doctor/disks/stalls.ts';
import { diagnose } from '../../doctor/doctor.ts';
import { gatherFacts } from '../../doctor/facts.ts';
import { type Finding, findingJson, withoutDoctorHint } from '../../doctor/finding.ts';
import { cpuFindings } from '../../doctor/hardware/cpus.ts';
import { deviceFindings } from '../../doctor/hardware/devices.ts';
import { lackingDeviceFindings } from '../../doctor/hardware/lacking-devices.ts';
import { moduleOptionFindings } from '../../doctor/hardware/module-options.ts';
import { containerFindings } from '../../doctor/images/containers.ts';
import { pendingIdChangeFindings } from '../../doctor/images/id-changes.ts';
import { imageContentFindings } from '../../doctor/images/image-contents.ts';
import { imageSecretFindings } from '../../doctor/images/image-secrets.ts';
import { imagesLacking } from '../../doctor/images-lacking.ts';
import { forgetFindings } from '../../doctor/nodes/forget.ts';
import { managedFileFindings } from '../../doctor/nodes/managed-files.ts';
import { ineffectiveImageFindings, ineffectiveOverlayFindings } from '../../doctor/nodes/overlays.ts';
import { disruptionFindings, nodeFindings } from '../../doctor/nodes/problems.ts';
import { shimFindings } from '../../doctor/nodes/shim.ts';
import {
  missingCriuLibraryFinding,
  missingDeputyFinding,
  missingPackFinding,
  nativeModuleFindings,
  oldImageFinding,
  programFinding,
} from '../../doctor/server/programs.ts';
import { unitFindings } from '../../doctor/server/units.ts';
import { gatherUpgradeFacts, upgradeFindings } from '../../doctor/server/upgrade.ts';
import type { Feature } from '../../feature.ts';
import { isServiceEnabled, unitsDirectory } from '../../host/systemd/unit-install.ts';
import { packProgram } from '../../image/boot/boot-pack.ts';
import type { DamagedImage } from '../../image/manifest.ts';
import { imageFaults } from '../../image-store/image-faults.ts';
import { storedImages } from '../../image-store/stored-images.ts';
import { labSeenFromOutside } from '../../lab/lab-process.ts';
import { trialOverlay } from '../../overlays/farm-overlay.ts';
import { imagesOf } from '../../overlays/file-owners.ts';
import { recordedVersions } from '../../roots/private-directories.ts';
import { historyFindings } from '../../users/history-findings.ts';
import { homeFindings } from '../../users/home-findings.ts';
import { passwordFindings } from '../../users/password-findings.ts';
import { directoryNote } from '../directory-note.ts';
import { fetchStatus } from '../farm-status.ts';
import { farmDirectory } from '../options.ts';
import { builtinOverlays, farmCommandLine, version } from '../package.ts';
import { hasCriuLibrary, hasDeputyProgram } from '../program-files.ts';
import { type JsonOption, report } from '../report.ts';
import { table } from '../text.ts';

const serverTimeoutMs = 5000;
const marks = { ok: 'ok', warn: 'warn', bad: 'BAD' } as const;

const skippedFinding: Finding = {
  check: 'other checks',
  state: 'warn',
  message: 'they were skipped, because they could hang on a stalled disk',
};

export function doctorCommand(features: readonly Feature[]): Command {
  return new Command('doctor')
    .description(
      'check for problems: programs, interfaces, ports, other DHCP servers, firewall, images, disk space, key, clock and backup age',
    )
    .option('--json', 'output as JSON')
    .action(async (options: JsonOption, command: Command) => {
      const directory = farmDirectory(command);
      const farm = loadFarm(directory);
      const activity = await settledDiskActivity(directory);
      const ofDisks = diskFindings(activity, directory);
      if (ofDisks.some(({ state }) => state === 'bad')) {
        reportFindings(command, options, [...ofDisks, skippedFinding]);
        process.exitCode = 1;
        return;
      }
      const failed = failedSharedPathFindings(directory, farm);
      if (failed.length > 0) {
        const disruptions = disruptionFindings(await fetchStatus(directory)).map(withoutDoctorHint);
        const skipped = { ...skippedFinding, message: 'they were skipped, because they need that disk' };
        reportFindings(command, options, [...failed, ...disruptions, skipped]);
        process.exitCode = 1;
        return;
      }
      const trial = trialOverlay(farm, directory, builtinOverlays);
      const names = [...new Set(bootingProfiles(farm).map(({ image }) => image))];
      const { damaged, misplaced } = imageFaults({ directory, names, overlay: trial.files });
      const status = await fetchStatus(directory);
      const { serving, nodes, faults = [...trial.faults, ...misplaced] } = status;
      const facts = await gatherFacts(farm, status, process.getuid?.() === 0, {
        overlayFaults: faults,
        runningLab: labSeenFromOutside(labDirectory(directory)),
      });
      const isService = isServiceEnabled(directory);
      const ofNodes = serving ? nodeFindings(nodes, Date.now()) : [];
      const homes = storageFindings(farm, facts.serverAccounts?.kind !== 'failed');
      const findings: Finding[] = [
        programFinding(),
        ...nativeModuleFindings(),
        ...(hasDeputyProgram() ? [] : [missingDeputyFinding]),
        ...(hasCriuLibrary() ? [] : [missingCriuLibraryFinding]),
        ...(packProgram() === undefined ? [missingPackFinding] : imagesLacking(farm, 'usesPeers').map(oldImageFinding)),
        ...diagnose(farm, {
          ...facts,
          isServiceEnabled: isService,
          damagedImages: [...withheldImages(farm), ...damaged],
        }),
        ...unitFindings(unitsDirectory, farmCommandLine()),
        ...upgradeFindings(
          farm,
          status,
          gatherUpgradeFacts(farm, trial, { builtinOverlays, version: version(), isService }),
        ),
        ...ineffectiveOverlayFindings(farm, trial),
        ...ineffectiveImageFindings(farm, trial),
        ...deviceFindings(farm, trial),
        ...imageContentFindings(farm),
        ...moduleOptionFindings(farm, trial.files),
        ...(await managedFileFindings(farm)),
        ...containerFindings(farm, trial),
        ...storedImages(directory).flatMap(({ versions }) => versions.flatMap(imageSecretFindings)),
        ...pendingIdChangeFindings(farm, nodes, recordedVersions),
        ...shimFindings(farm),
        ...forgetFindings(farm),
        ...ofNodes,
        ...lackingDeviceFindings(farm, nodes),
        ...disruptionFindings(status),
        ...conflictFindings(await conflictSummary(directory, farm.nodes, { rescan: 'all' })),
        ...cpuFindings(status.cpuKinds ?? []),
        ...ofDisks,
        ...homes,
        ...passwordFindings(facts.serverAccounts?.kind === 'failed' ? farm : withAccounts(farm), trial.files),
        ...bottleneckFindings(farm, activity, {
          now: Date.now(),
          cpus: availableParallelism(),
          isApartFromState: (path) => isApartFromState(directory, path),
        }),
      ];
      const bottlenecks = uncuredBottlenecks(farm, activity.bottlenecks);
      for (const check of await loadParts(features.map(({ doctor }) => doctor)))
        findings.push(...(await check({ farm, status, facts, bottlenecks })));
      reportFindings(command, options, findings.map(withoutDoctorHint));
      if (findings.some(({ state, mayStopEveryBoot }) => state === 'bad' || mayStopEveryBoot)) process.exitCode = 1;
    });
}

/** Watches a pause until it ends or proves to be a stall. */
async function settledDiskActivity(directory: string): Promise<DiskActivity> {
  let activity = await fetchDiskActivity(directory);
  for (let seconds = 0; seconds < stallSeconds && mayBeStalling(activity); seconds += 1) {
    await delay(1000);
    activity = await fetchDiskActivity(directory);
  }
  return activity;
}

/** A server that is absent, starting or too old reports nothing. Throws as `callServer`. */
async function fetchDiskActivity(directory: string): Promise<DiskActivity> {
  const reply = await callServer(directory, diskActivityPath, serverTimeoutMs);
  return reply?.status === 200 ? parseControlResponse(reply, readDiskActivity) : noDiskActivity;
}

/** An image on a missing disk needs no new build. */
function withheldImages({ directory, nodes }: Farm): readonly DamagedImage[] {
  const missing = missingDisks(directory, ['images']);
  return imagesOf(nodes).flatMap((image) => {
    const disk = diskHolding(missing, join(directory, 'images', image));
    return disk === undefined ? [] : [{ image, error: 'its disk is missing', hint: `mount the disk of ${disk.path}` }];
  });
}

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

function reportFindings(command: Command, options: JsonOption, findings: readonly Finding[]): void {
  const hints = findings.map(({ hint }) => hint ?? '').join('\n');
  const note = directoryNote(hints, command.optsWithGlobals<{ directory?: string }>().directory, process.stdout.isTTY);
  report(options, findings.map(findingJson), () => findingsText(findings) + note);
}

function findingsText(findings: readonly Finding[]): string {
  const rows = table(findings.map(({ check, state, message }) => [marks[state], check, message]));
  const hints = findings.flatMap(({ check, hint }) =>
    hint === undefined ? [] : [`  ${check}: ${hint.replaceAll('\n', '\n    ')}\n`],
  );
  return hints.length === 0 ? rows : `${rows}\nto do:\n${hints.join('')}`;
}
