import { Command } from 'commander';
import { loadFarm } from '../../config/config.ts';
import { overlayDirectory } from '../../config/directory.ts';
import { readKey } from '../../config/edit/key-file.ts';
import { foldNames } from '../../config/host-range.ts';
import { hostKeys } from '../../overlays/host-keys.ts';
import {
  type Audience,
  audience,
  effectiveSource,
  type OverlayTemplate,
  overlayTemplates,
} from '../../overlays/overlay-templates.ts';
import { effectiveMap } from '../../overlays/own-map.ts';
import { templateValues } from '../../overlays/values.ts';
import type { OverlaySource } from '../../templating/render.ts';
import { farmDirectory } from '../options.ts';
import { builtinOverlays } from '../package.ts';
import { type JsonOption, report } from '../report.ts';
import { table } from '../text.ts';
import { overlayDiff, overlayShow } from './overlay-content.ts';
import { overlayEdit } from './overlay-edit.ts';
import { overlayTake } from './overlay-take.ts';

export function overlayCommand(): Command {
  const command = new Command('overlay').description('manage overlays: files layered over the node image');
  for (const part of [overlayList(), overlayShow(), overlayEdit(), overlayTake(), overlayDiff()])
    command.addCommand(part);
  return command;
}

function overlayList(): Command {
  return new Command('list')
    .description('list overlay files with their source and target nodes')
    .option('--json', 'output as JSON')
    .action((options: JsonOption, command: Command) => {
      const directory = farmDirectory(command);
      const farm = loadFarm(directory);
      const key = readKey(directory);
      const context = templateValues(farm, key, effectiveMap(farm, directory).text, hostKeys(directory, key).of);
      const rows = overlayTemplates(builtinOverlays, overlayDirectory(directory)).map((template) => {
        const source = effectiveSource(template);
        return {
          path: template.path,
          from: from(template),
          source: source.origin,
          kind: source.body.kind,
          audience: audience(source, farm, context),
        };
      });
      report(options, rows, () =>
        table([
          ['FILE', 'FROM', 'KIND', 'NODES'],
          ...rows.map(({ path, from: whose, kind, audience: whom }) => [
            path,
            whose,
            kindLabels[kind],
            formatAudience(whom),
          ]),
        ]),
      );
    });
}

const kindLabels: Readonly<Record<OverlaySource['body']['kind'], string>> = {
  template: 'template',
  bytes: 'file',
  file: 'file',
  symlink: 'link',
};

function from({ own, builtin }: OverlayTemplate): string {
  if (own === undefined) return 'built-in';
  return builtin === undefined ? 'farm' : 'farm, not built-in';
}

function formatAudience(whom: Audience): string {
  switch (whom.kind) {
    case 'all':
      return 'all';
    case 'users':
      return 'by user';
    case 'some':
      return whom.nodes.length === 0 ? 'none' : foldNames(whom.nodes);
  }
}
