// The part of `farm init` that asks what kind of farm this is. Enter is always the safe answer.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { shimRisk } from '../../boot/loader-choice.ts';
import { configFile } from '../../config/directory.ts';
import { editConfig } from '../../config/edit/edit-config.ts';
import { type InitOptions, initSwitches, switched } from '../../config/edit/init-farm.ts';
import { withMigration } from '../../config/edit/init-profile.ts';
import type { Farm } from '../../config/farm.ts';
import type { InitQuestion } from '../../config/feature-settings.ts';
import { trustOf } from '../../config/trust.ts';
import { promptYesNo } from '../prompt.ts';

const secureBootNote = `PCs with Secure Boot will boot only once you allow shim; farm status then shows how.
Note that ${shimRisk}.`;

const migrationQuestion: InitQuestion = {
  intro: '`time` and `ps` miss what a program uses on another PC.',
  text: 'Let busy programs move to idle PCs by themselves?',
};

/** Asks what `options` leave open, and returns the farm with the answers. */
export async function offerChoices(created: Farm, options: InitOptions): Promise<Farm> {
  if (!created.autoShim) console.log(secureBootNote);
  let farm = created;
  for (const { key, offHelp, question } of initSwitches())
    if (options.switches?.[key] === undefined)
      farm = await offer(farm, await question(farm), (text) => switched(text, key, offHelp === undefined));
  // Where nodes are not trusted, a yes would move nothing.
  return trustOf(farm).trustsAddresses ? offer(farm, migrationQuestion, withMigration) : farm;
}

async function offer(farm: Farm, question: InitQuestion | undefined, edit: (text: string) => string): Promise<Farm> {
  // The line may have been changed by an option, or by hand in the farm.yaml of an earlier run.
  const text = readFileSync(join(farm.directory, configFile), 'utf8');
  if (question === undefined || edit(text) === text) return farm;
  if (question.intro !== undefined) console.log(question.intro);
  return (await promptYesNo(question.text, process.stdout)) ? (await editConfig(farm.directory, edit)).farm : farm;
}
