// farm explain: says which file a node gets for a path, and why.

import { Command } from 'commander';
import type { ExplainedObject, ExplainedVersion } from '../../doctor/files/explain-layers.ts';
import { explainNode } from '../../doctor/files/explain-node.ts';
import type { ExplainedComponent, PathExplanation } from '../../doctor/files/explain-path.ts';
import { LiveFarm } from '../../overlays/live.ts';
import { convertTreesFirst } from '../conversions.ts';
import { farmDirectory, numberArgument } from '../options.ts';
import { builtinOverlays } from '../package.ts';
import { programFiles } from '../program-files.ts';
import { report } from '../report.ts';
import { table } from '../text.ts';

interface ExplainOptions {
  readonly uid?: number;
  readonly gid?: number;
  readonly json?: boolean;
}

/** A file with per-node versions can have thousands. */
const maxOtherVersions = 3;

export function explainCommand(): Command {
  const id = numberArgument(0, 0xffff_ffff);
  return new Command('explain')
    .description('show which file a node gets for a path, and why')
    .argument('<node>', 'node name')
    .argument('<path>', 'path on the node')
    .option('--uid <uid>', 'look up the path as this user ID', id)
    .option('--gid <gid>', 'look up the path as this group ID', id)
    .option('--json', 'output as JSON')
    .hook('preAction', convertTreesFirst)
    .action((node: string, path: string, options: ExplainOptions, command: Command) => {
      const directory = farmDirectory(command);
      const live = new LiveFarm({ directory, builtinOverlays, programFiles: programFiles(), log: () => {} });
      const why = explainNode(directory, live.published, { node, path, ...userOf(options) });
      report(options, why, pathText);
      process.exitCode = why.verdict === 'found' ? 0 : 1;
    });
}

/** Builds the credentials for the lookup. An omitted uid or gid matches nothing. */
function userOf({ uid, gid }: ExplainOptions) {
  return uid === undefined && gid === undefined
    ? {}
    : { user: { uid: uid ?? -1, gids: gid === undefined ? [] : [gid] } };
}

/** Formats the explanation as text. */
export function pathText({ node, path, image, leads, object, missing, components, notes }: PathExplanation): string {
  const reason = missing?.startsWith(`${path}: `) === true ? missing.slice(path.length + 2) : missing;
  const head =
    object === undefined
      ? `${node} finds nothing at ${path}: ${reason}`
      : `${node} gets ${path} from ${source(object, image)}`;
  const further = leads !== undefined && leads !== path ? [`  it leads to ${leads}`] : [];
  const what = object === undefined ? [] : [`  ${objectText(object)}`];
  const rows = components.flatMap(rowsOf);
  return `${[head, ...further, ...what, ...notes.map((note) => `  note: ${note}`)].join('\n')}\n${rows.length === 0 ? '' : table(rows)}`;
}

function source({ layer, stored, from }: ExplainedObject, image: string): string {
  const where = {
    private: 'its private tree',
    overlay: 'the overlays',
    image: `image ${image}`,
    shared: 'the shared tree',
  }[layer];
  return `${where}: ${stored === '' ? '/' : stored}${from === undefined ? '' : `, made of ${from}`}`;
}

function objectText({ kind, mode, uid, gid, size, at }: ExplainedObject): string {
  return `${kind}, mode ${mode.toString(8).padStart(4, '0')}, owner ${uid}:${gid}, ${size} bytes${at === undefined ? '' : `, ${at}`}`;
}

function rowsOf({ path, versions, target, says: message }: ExplainedComponent): readonly (readonly string[])[] {
  const mine = versions.filter(({ verdict }) => verdict !== 'other');
  const others = versions.filter(({ verdict }) => verdict === 'other');
  const more =
    others.length > maxOtherVersions
      ? [['', '', `and ${others.length - maxOtherVersions} more versions`, 'not for this node']]
      : [];
  const rows = [
    ...(message === undefined ? [] : [['shared', '', message]]),
    ...[...mine, ...others.slice(0, maxOtherVersions)].map(versionRow),
    ...more.map((row) => row.slice(1)),
    ...(target === undefined ? [] : [['', '', `a symlink to ${target}`]]),
  ];
  return (rows.length === 0 ? [['', '', 'no layer has it']] : rows).map((row, index) => [
    `  ${index === 0 ? path : ''}`,
    ...row,
  ]);
}

function versionRow({ layer, stored, verdict, says: message, from }: ExplainedVersion): readonly string[] {
  const labels = { taken: 'taken', lost: 'not taken', other: 'not taken' };
  return [layer, stored, `${labels[verdict]}: ${message}${from === undefined ? '' : ` (${from})`}`];
}
