// The part that reports to the server, and acts on its replies.

import { parseCommonFeatures } from '../../cluster/cpu-features.ts';
import { standbyHeader } from '../../cluster/messages/server/take-over.ts';
import { outdatedHeader } from '../../cluster/protocol.ts';
import { linkSpeed, nicOf } from '../machine/link-speed.ts';
import { loggedInUids } from '../machine/logged-in-users.ts';
import { watchLoginScreen } from '../machine/login-screen.ts';
import type { MountWatcher } from '../missing-mounts.ts';
import { type OwnPart, reportComposer } from '../reports/own-report.ts';
import { Reporter } from '../reports/report.ts';
import { createCommandRunner } from '../reports/run-commands.ts';
import { TakeOverWatch } from '../reports/take-over-watch.ts';
import { sessionInstructions } from '../settings/session-instructions.ts';
import { agentVersion, leaveTimeoutMs, now, type Part, type Wiring } from '../wiring.ts';
import type { Member } from './cluster.ts';
import { watchDevices } from './devices.ts';

export function startReporting(wiring: Wiring, member: Member, mounts: MountWatcher): Part {
  const { settings, config, keys, metrics, log } = wiring;
  const { self, table } = member;
  const to = { server: settings.server, port: settings.serverPort, log };
  const hpc = settings.hpc?.mountPoint ?? '';
  const runCommands = createCommandRunner({ ...to, node: self.id, incarnation: () => table.incarnation, keys, hpc });
  const applyCpuFeatures = sessionInstructions({ isAdopting: config.adopt !== 'off', log });
  const compose = reportComposer(now);
  const devices = watchDevices(wiring);
  const loginScreen = watchLoginScreen();
  let nic: string | undefined;
  let takeOverWatch: TakeOverWatch | undefined;
  const reporter = new Reporter({
    ...to,
    interval: settings.reportInterval,
    report() {
      nic ??= nicOf(self.address);
      const watched = { lackingDevices: devices.lacking(), loginScreen: loginScreen(), linkSpeed: linkSpeed(nic) };
      return compose({ ...ownPart(wiring, member, mounts), ...watched }, metrics.measures(), table);
    },
    key: () => keys()[0],
    answered(body, headers) {
      wiring.shared.isOutdated = outdatedHeader in headers;
      if (standbyHeader in headers) takeOverWatch ??= watchForTakeOver(wiring);
      takeOverWatch?.reported(keys()[0]);
      runCommands(body);
      wiring.shared.commonFeatures = parseCommonFeatures(body) ?? wiring.shared.commonFeatures;
      void applyCpuFeatures(body);
    },
  });
  wiring.shared.reporter = reporter;
  return { leave: () => Promise.all([devices.leave?.(), takeOverWatch?.close(), reporter.sendFinal(leaveTimeoutMs)]) };
}

function ownPart({ settings, shared, sampler }: Wiring, { self }: Member, mounts: MountWatcher): OwnPart {
  const { stage, system, migration } = shared;
  return {
    name: settings.name,
    id: self.id,
    stage,
    system: system.word,
    failedUnits: system.failedUnits,
    startingUnits: system.startingUnits,
    missingMounts: mounts.missing,
    image: settings.booted.image,
    takesJobs: migration !== undefined,
    lacksCriu: migration?.lacksCriu || undefined,
    people: loggedInUids(),
    uses: shared.uses('report'),
    jobs: migration?.reportedJobs() ?? [],
    cpus: sampler.cpus(),
    version: agentVersion,
  };
}

/** A machine that farm has not booted does not depend on its state. */
function watchForTakeOver({ settings, shared, log }: Wiring): TakeOverWatch | undefined {
  const { booted, serverPort: port, reportInterval: reportIntervalMs, sysrq: trigger } = settings;
  const [, program] = process.argv;
  if (booted.server === undefined || program === undefined || shared.stage === 'leaving') return undefined;
  return new TakeOverWatch(program, { server: booted.server, port, reportIntervalMs, trigger }, log);
}
