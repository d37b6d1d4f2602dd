// Takes a consistent snapshot of a running lab, and resumes from one.
import { copyFileSync } from 'node:fs';
import { errorMessage, FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { memoryFile, routerLeases, variablesFile } from './lab-files.ts';
import type { LabPlan } from './lab-plan.ts';
import type { Machine } from './machine.ts';
import { hardwareOf, readSaved, writeSaved } from './saved-lab.ts';
import type { ServeProcess } from './serve-process.ts';
import { copyTpmState } from './tpm.ts';

export class LabSaver {
  private readonly plan: LabPlan;
  private readonly machines: readonly Machine[];
  private readonly serve: ServeProcess;
  private readonly log: Log;
  /** The current save; undefined while the lab runs. */
  private saving: Promise<void> | undefined;
  private unpausing: Promise<void> | undefined;
  private stopped: readonly Machine[] = [];

  constructor(plan: LabPlan, machines: readonly Machine[], serve: ServeProcess, log: Log) {
    this.plan = plan;
    this.machines = machines;
    this.serve = serve;
    this.log = log;
  }

  /** Throws `FarmError` `lab.saving` while the lab is paused. */
  assertNotSaving(): void {
    if (this.saving !== undefined) throw new FarmError('lab.saving', 'the lab is being saved', 'try again in a moment');
  }

  /**
   * Pauses machines and server and saves memory into `directory`. The lab stays paused until `unpause` or `clientGone`.
   * Throws `FarmError` `lab.save`.
   */
  save(directory: string, clientGone: Promise<unknown>): Promise<void> {
    this.assertNotSaving();
    if (this.plan.machines.some(({ disks = [] }) => disks.length > 0))
      throw new FarmError('lab.save', 'a lab whose machines have disks cannot be saved', 'start it without --disks');
    const saving = this.write(directory);
    this.saving = saving;
    // A late disconnect must not unpause a newer save.
    clientGone
      .then(() => (this.saving === saving ? this.unpause() : undefined))
      .catch((error: unknown) => this.log('error', 'lab.failed', { reason: errorMessage(error) }));
    return this.saving.catch(async (error: unknown) => {
      await this.unpause();
      throw error;
    });
  }

  private async write(directory: string): Promise<void> {
    this.log('info', 'lab.saving', { directory });
    const running = await Promise.all(this.machines.map((machine) => machine.stop()));
    this.stopped = this.machines.filter((_, index) => running[index]);
    const versions = this.stopped.map((machine) => machine.save(memoryFile(directory, machine.plan.name)));
    await Promise.all([this.serve.stop(), ...versions]);
    for (const { name, firmware } of this.plan.machines) {
      if (firmware !== 'bios') copyFileSync(variablesFile(this.plan.directory, name), variablesFile(directory, name));
      copyTpmState(name, this.plan.directory, directory);
    }
    const { network, machines } = this.plan;
    if (network.router !== undefined) copyFileSync(routerLeases(this.plan.directory), routerLeases(directory));
    writeSaved(directory, {
      network,
      machines,
      on: this.stopped.map(({ plan }) => plan.name),
      qemu: await versions[0],
      hardware: hardwareOf(machines),
    });
  }

  /** Resumes the server and machines paused by `save`. */
  unpause(): Promise<void> {
    if (this.saving === undefined) return Promise.resolve();
    this.unpausing ??= this.wake(this.saving);
    return this.unpausing;
  }

  private async wake(saving: Promise<void>): Promise<void> {
    await saving.catch(() => {}); // `save` reports it
    this.serve.resume();
    await Promise.all(this.stopped.map((machine) => machine.resume()));
    this.saving = undefined;
    this.unpausing = undefined;
    this.log('info', 'lab.saved');
  }

  /** Starts the server, loads the saved machines and resumes them together. */
  async resume(directory: string): Promise<void> {
    const { on, qemu = '' } = readSaved(directory);
    const machines = this.machines.filter(({ plan }) => on.includes(plan.name));
    const ends = await Promise.allSettled([
      this.serve.start(),
      ...machines.map((machine) => machine.load(memoryFile(directory, machine.plan.name), qemu)),
    ]);
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
    await Promise.all(machines.map((machine) => machine.resume()));
  }
}
