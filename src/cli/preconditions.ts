// Refuses, before a command starts, an edit that a feature forbids, and work on a disk that is missing.

import type { Command } from 'commander';
import { FarmError, unlessError } from '../base/errors.ts';
import { refuseUnmounted } from '../base/files/mounts.ts';
import { stateDirectory } from '../config/directory.ts';
import { requireDisks, requireOwnDisks } from '../config/disks/missing.ts';
import { storedFormat } from '../config/format.ts';
import { type CommandEntry, type Feature, requireInCharge } from '../feature.ts';
import { farmDirectory } from './options.ts';

/** Throws `disk.missing`, `format.unknown`, and the refusals of features. */
export async function checkPreconditions(
  command: Command,
  entries: ReadonlyMap<string, CommandEntry>,
  features: readonly Feature[],
): Promise<void> {
  const group = command.parent?.parent ? command.parent : command;
  const needs = entries.get(group.name())?.needs;
  if (needs === undefined) return;
  const { parts, withoutParts = [], writesAnywhere, reading = [], onlyReads } = needs;
  const added = features.flatMap(({ readingSubcommands }) => readingSubcommands?.[group.name()] ?? []);
  const isEdit =
    ![...reading, ...added].includes(command.name()) &&
    onlyReads?.(command) !== true &&
    command.opts()['dryRun'] !== true;
  const directory = isEdit || parts !== undefined ? farmIfAny(command) : undefined;
  if (directory === undefined) return;
  unlessError(['EACCES'], () => storedFormat(directory));
  if (isEdit) {
    refuseUnmounted(stateDirectory(directory), directory);
    await requireInCharge(features, directory);
  }
  if (parts === undefined || withoutParts.includes(command.name())) return;
  if (isEdit && writesAnywhere) requireDisks(directory, parts);
  else requireOwnDisks(directory, parts);
}

/** Some commands work without a farm, and the others report its absence themselves. */
export function farmIfAny(command: Command): string | undefined {
  try {
    return farmDirectory(command);
  } catch (error) {
    if (error instanceof FarmError && error.code === 'farm.missing') return undefined;
    throw error;
  }
}
