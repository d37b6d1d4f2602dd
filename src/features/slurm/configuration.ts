// Writes Slurm's configuration and the server's wrappers. A mistake in the administrator's files must not stop the queue,
// so Slurm's commands read new files first, and the old ones come back if slurmctld then exits because of them.

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { FarmError } from '../../base/errors.ts';
import { installCommand } from '../../base/installed/packages.ts';
import { ProgramError, run } from '../../base/processes.ts';
import type { Farm } from '../../config/farm.ts';
import { type ConfLine, confLines, lineError, Settings } from './conf-lines.ts';
import type { KnownHardware } from './known-hardware.ts';
import { readOwnFiles } from './own-files.ts';
import { type BatchPaths, batchPaths } from './paths.ts';
import { commandScripts, commandsConf, commandsConfText, slurmCommandArgs } from './slurm-commands.ts';
import { type SlurmConfiguration, slurmConfiguration } from './slurm-conf.ts';
import type { SlurmImages } from './slurm-image.ts';
import { hostsFile, hostsText } from './slurmctld.ts';
import { type Files, readFiles, syncFiles } from './sync-files.ts';
import { blame, isErrorLine, reasonOf, unheededLines } from './unheeded-lines.ts';

/** The most error lines that are kept from one reading of the files. */
const maxErrorLines = 200;

interface Written extends SlurmConfiguration {
  /** When the administrator's files were saved. Saving one again repeats a refused attempt. */
  readonly savedAt: readonly (number | undefined)[];
}

/** Returns the settings of the slurm.conf that is in use; none before the queue's first start. */
export function renderedSettings(directory: string): Settings {
  const lines = confLines(readFiles(batchPaths(directory).rendered), 'slurm.conf');
  return new Settings(lines.flatMap(({ settings }) => [...settings]));
}

function refusedLine(line: ConfLine, reason: string): FarmError {
  const hint = 'correct the line as slurm.conf(5) or cgroup.conf(5) says, and save the file again';
  return lineError(line, `Slurm says: ${reason}`, hint);
}

export class Configuration {
  private readonly paths: BatchPaths;
  private current: Written | undefined;
  /** The previous files, which are kept until slurmctld has accepted the present ones. */
  private former: { readonly files: Files; readonly written: Written | undefined } | undefined;
  private refusal: { readonly of: Written; readonly error: FarmError } | undefined;
  /** True if slurmctld has run since it last exited without a change of its files. */
  private hasWorked = false;
  /** The errors that slurmctld has logged while it reads new files, and the number of its answers since. */
  private reading: { readonly errorLines: string[]; answers: number } | undefined;
  /** The errors that it has logged about the files with which it runs. */
  private errorLines: readonly string[] = [];

  constructor(directory: string) {
    this.paths = batchPaths(directory);
  }

  get exists(): boolean {
    return existsSync(join(this.paths.rendered, 'slurm.conf'));
  }

  /** Returns true if the configuration changed. If Slurm rejects it, keeps the old one and throws `batch.conf`. */
  async write(farm: Farm, images: SlurmImages, known: KnownHardware): Promise<boolean> {
    const { own, rendered, commands } = this.paths;
    syncFiles(commands, commandScripts(farm.directory, images));
    const ownFiles = readOwnFiles(own);
    const configuration = slurmConfiguration(farm, images.nodes, known, ownFiles);
    const files = new Map(configuration.files)
      .set(commandsConf, commandsConfText(farm.directory, images))
      .set(hostsFile, hostsText(farm));
    const savedAt = [...ownFiles.keys()].map((name) => statSync(join(own, name), { throwIfNoEntry: false })?.mtimeMs);
    const written = { ...configuration, files, savedAt };
    const { refusal } = this;
    if (refusal !== undefined && isDeepStrictEqual([refusal.of.files, refusal.of.savedAt], [files, savedAt]))
      throw refusal.error;
    const before = readFiles(rendered);
    if (!isDeepStrictEqual(before, files)) {
      await this.parse(written, images);
      if (this.exists) this.former ??= { files: before, written: this.current };
    }
    this.current = written;
    return syncFiles(rendered, files);
  }

  /** Throws `batch.conf` if Slurm's commands cannot read the files. */
  private async parse({ files, ownLines }: Written, images: SlurmImages): Promise<void> {
    const { trial } = this.paths;
    syncFiles(trial, files);
    const [program = '', ...args] = slurmCommandArgs(images, 'scontrol');
    try {
      await run(program, [...args, 'show', 'hostnames', 'any'], { env: { SLURM_CONF: join(trial, commandsConf) } });
    } catch (error) {
      if (!(error instanceof ProgramError)) throw error;
      if (error.message.includes('SlurmUser')) {
        const hint = `run: ${installCommand('libnss-systemd')}`;
        throw new FarmError('batch.conf', 'the server cannot look up SlurmUser, which is the user slurm', hint, error);
      }
      const errorLines = error.stderr.filter(isErrorLine);
      throw this.blamedError(ownLines, errorLines) ?? this.plainError(errorLines[0] ?? error.message);
    }
  }

  private blamedError(lines: readonly ConfLine[], errorLines: readonly string[]): FarmError | undefined {
    const blames = errorLines.flatMap((each) => blame(lines, each) ?? []);
    const found = blames.find(({ isCertain }) => isCertain) ?? blames[0];
    return found && refusedLine(found.line, found.reason);
  }

  private plainError(errorLine: string): FarmError {
    return new FarmError(
      'batch.conf',
      `the old configuration stays, because Slurm refuses the new one: ${reasonOf(errorLine)}`,
      `correct the files in ${this.paths.own}`,
    );
  }

  /** Tells that slurmctld is about to read the files. */
  beginReading(): void {
    this.reading = { errorLines: [], answers: 0 };
  }

  scanLogLine(line: string): void {
    const errorLines = this.reading?.errorLines;
    if (errorLines !== undefined && errorLines.length < maxErrorLines && isErrorLine(line)) errorLines.push(line);
  }

  /** Tells that slurmctld answers, with the present files. It starts some plugins only after its first answer. */
  noteAnswer(): void {
    if (this.reading === undefined || ++this.reading.answers < 2) return;
    this.errorLines = this.reading.errorLines;
    this.reading = this.former = undefined;
    this.hasWorked = true;
  }

  /** Tells that slurmctld has exited. Returns true if new files were the cause, and the old ones are back. */
  noteExit(): boolean {
    const { current, former, reading } = this;
    const error = current && former && reading && this.causeOfExit(current, former.written, reading.errorLines);
    this.reading = undefined;
    if (current === undefined || former === undefined || error === undefined) {
      // If the old files fail too, the new ones may not be at fault.
      this.refusal = undefined;
      this.hasWorked = false;
      return false;
    }
    syncFiles(this.paths.rendered, former.files);
    this.refusal = { of: current, error };
    this.current = former.written;
    this.former = undefined;
    return true;
  }

  private causeOfExit(current: Written, former: Written | undefined, said: readonly string[]): FarmError | undefined {
    const old = new Set(former?.ownLines.map(({ settings }) => `${settings}`));
    const added = current.ownLines.filter(({ settings }) => !old.has(`${settings}`));
    // The cause is among the last words.
    const last = said.slice(-3).toReversed();
    const blamed = this.blamedError(added, last) ?? this.blamedError(current.ownLines, last);
    if (blamed !== undefined || !this.hasWorked) return blamed;
    const [reason = 'slurmctld has exited'] = last;
    const [only, other] = added;
    return only !== undefined && other === undefined ? refusedLine(only, reasonOf(reason)) : this.plainError(reason);
  }

  /** Throws `batch.unheeded` if slurmctld runs, but some of the administrator's lines have no effect. */
  checkEffect(): void {
    const { ownLines = [], silentlyUnheeded = [] } = this.current ?? {};
    const unheeded = [...unheededLines(ownLines, this.errorLines), ...silentlyUnheeded];
    if (unheeded.length > 0)
      throw new FarmError('batch.unheeded', unheeded.join('; '), 'correct or remove these lines');
  }
}
