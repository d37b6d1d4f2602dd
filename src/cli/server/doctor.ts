// farm doctor: checks for problems that would prevent nodes from booting.

import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Command } from 'commander';
import { loadFarm } from '../../config/config.ts';
import { labDirectory } from '../../config/directory.ts';
import { type DiskActivity, diskActivityPath, noDiskActivity, readDiskActivity } from '../../config/disks/activity.ts';
import { diskHolding, missingDisks } from '../../config/disks/missing.ts';
import { callServer, parseControlResponse } from '../../config/edit/control-client.ts';
import type { Farm } from '../../config/farm.ts';
import { loadParts } from '../../config/features.ts';
import { bootingProfiles } from '../../doctor/booting-nodes.ts';
import { uncuredBottlenecks } from '../../doctor/disks/bottlenecks.ts';
import { failedSharedPathFindings } from '../../doctor/disks/shared-space.ts';
import { diskFindings, mayBeStalling, stallSeconds } from '../../doctor/disks/stalls.ts';
import { gatherFacts } from '../../doctor/facts.ts';
import { type Finding, findingJson, withoutDoctorHint } from '../../doctor/finding.ts';
import { disruptionFindings } from '../../doctor/nodes/problems.ts';
import type { Feature } from '../../feature.ts';
import { isServiceEnabled } from '../../host/systemd/unit-install.ts';
import type { DamagedImage } from '../../image/manifest.ts';
import { imageFaults } from '../../image-store/image-faults.ts';
import { labSeenFromOutside } from '../../lab/lab-process.ts';
import { trialOverlay } from '../../overlays/farm-overlay.ts';
import { imagesOf } from '../../overlays/file-owners.ts';
import { directoryNote } from '../directory-note.ts';
import { fetchStatus } from '../farm-status.ts';
import { farmDirectory } from '../options.ts';
import { builtinOverlays, version } from '../package.ts';
import { type JsonOption, report } from '../report.ts';
import { table } from '../text.ts';
import { coreChecks } from './doctor-checks.ts';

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
      const status = await fetchStatus(directory);
      // A running server has already placed the files in the images, which takes seconds in a large farm.
      const overlay = status.faults === undefined ? trial.files : [];
      const { damaged, misplaced, outdated } = imageFaults({ directory, names, overlay });
      const { faults = [...trial.faults, ...misplaced] } = status;
      const facts = {
        ...(await gatherFacts(farm, status, process.getuid?.() === 0, {
          overlayFaults: faults,
          runningLab: labSeenFromOutside(labDirectory(directory)),
        })),
        isServiceEnabled: isServiceEnabled(directory),
        damagedImages: [...withheldImages(farm), ...damaged],
        // An update must wait for the new server, since an old one may not know how to serve its result.
        outdatedImages: status.serving && status.version !== version() ? [] : outdated,
      };
      const bottlenecks = uncuredBottlenecks(farm, activity.bottlenecks);
      const findings: Finding[] = [];
      for (const check of [...coreChecks, ...(await loadParts(features.map(({ doctor }) => doctor)))])
        findings.push(...(await check({ farm, status, facts, bottlenecks, trial, activity })));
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
