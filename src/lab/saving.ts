// Saves the machines of a running lab at one moment, and starts machines from what was saved.
import { copyFileSync } from 'node:fs';
import { FarmError, sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { memoryFile, variablesFile } from './lab-files.ts';
import type { LabPlan } from './lab-plan.ts';
import type { Machine } from './machine.ts';
import { hardwareOf, readSaved, writeSaved } from './saved-lab.ts';
import type { ServeProcess } from './serve-process.ts';

export class Saving {
  private readonly plan: LabPlan;
  private readonly machines: readonly Machine[];
  private readonly serve: ServeProcess;
  private readonly log: Log;
  /** Settles when everything is saved that is saved here. Undefined while the lab runs. */
  private saving: Promise<void> | undefined;
  private goingOn: Promise<void> | undefined;
  private stopped: readonly Machine[] = [];

  constructor(plan: LabPlan, machines: readonly Machine[], serve: ServeProcess, log: Log) {
    this.plan = plan;
    this.machines = machines;
    this.serve = serve;
    this.log = log;
  }

  /** Throws `FarmError` `lab.saving` while the lab stands still. */
  refuseOthers(): void {
    if (this.saving !== undefined) throw new FarmError('lab.saving', 'the lab is being saved', 'try again in a moment');
  }

  /**
   * Stops machines and server, and writes the machines' memory into `directory`. The lab stands still then until `goOn`, or until `gone` settles: whoever saves
   * has gone. Throws `FarmError` `lab.save`.
   */
  save(directory: string, gone: Promise<unknown>): Promise<void> {
    this.refuseOthers();
    const saving = this.write(directory);
    this.saving = saving;
    // A connection may close after the next save has begun, for which the lab has to stand still.
    gone.then(() => (this.saving === saving ? this.goOn() : undefined)).catch((error: unknown) => this.log('error', 'lab.failed', { reason: sentence(error) }));
    return this.saving.catch(async (error: unknown) => {
      await this.goOn();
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
    }
    const { network, machines } = this.plan;
    writeSaved(directory, { network, machines, on: this.stopped.map(({ plan }) => plan.name), qemu: await versions[0], hardware: hardwareOf(machines) });
  }

  /** Lets the server and the machines go on that `save` has stopped. */
  goOn(): Promise<void> {
    if (this.saving === undefined) return Promise.resolve();
    this.goingOn ??= this.wake(this.saving);
    return this.goingOn;
  }

  private async wake(saving: Promise<void>): Promise<void> {
    await saving.catch(() => {}); // `save` reports it
    this.serve.goOn();
    await Promise.all(this.stopped.map((machine) => machine.goOn()));
    this.saving = undefined;
    this.goingOn = undefined;
    this.log('info', 'lab.saved');
  }

  /** Starts the server, and the machines with the memory that the lab saved in `directory` has of them, all at one moment. */
  async resume(directory: string): Promise<void> {
    const { on, qemu = '' } = readSaved(directory);
    const machines = this.machines.filter(({ plan }) => on.includes(plan.name));
    const ends = await Promise.allSettled([this.serve.start(), ...machines.map((machine) => machine.load(memoryFile(directory, machine.plan.name), qemu))]);
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
    await Promise.all(machines.map((machine) => machine.goOn()));
  }
}
