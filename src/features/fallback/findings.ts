// Says which version has failed on which nodes and how, and which versions the nodes may fall back to.
import { shellWord } from '../../base/shell.ts';
import { foldNames } from '../../config/host-range.ts';
import type { DoctorCheck } from '../../feature.ts';
import { Images } from '../../image-store/images.ts';
import type { HeldVersion } from '../../nodes/images/boot-versions.ts';
import type { StatusProblem } from '../../nodes/machines/status.ts';
import { imageOf, maxFailures, type NodeRecord, readRecords, type StoredImages, standingFailures } from './records.ts';

type ShownImages = StoredImages & Pick<Images, 'current'>;

/** Returns a problem for each group of nodes on which a version has failed in the same way. */
export function failureProblems(records: readonly NodeRecord[], images: ShownImages): readonly StatusProblem[] {
  const groups = new Map<string, { readonly failure: Failure; readonly nodes: string[] }>();
  for (const record of records) {
    const failure = failureOf(record, images);
    if (failure === undefined) continue;
    const key = JSON.stringify(failure);
    const group = groups.getOrInsertComputed(key, () => ({ failure, nodes: [] }));
    group.nodes.push(record.node);
  }
  return [...groups.values()].map(({ failure, nodes }) => ({
    check: 'fallback',
    isUrgent: true,
    nodes,
    reason: describeFailure(failure, nodes),
    hint: adviseOn(failure, images) + (failure.hasFallenBack && failure.hasReverted ? revertAdvice(nodes) : ''),
  }));
}

function revertAdvice(nodes: readonly string[]): string {
  const undo = `farm private undo ${shellWord(foldNames(nodes))}`;
  return `; the failed trial has also carried out a revert, so to get those files back, run: ${undo}`;
}

/** `frozen` has the version of each node whose trial has fallen silent. */
export function frozenProblems(frozen: ReadonlyMap<string, string>): readonly StatusProblem[] {
  return [...Map.groupBy(frozen.keys(), (node) => frozen.get(node))].map(([version, nodes]) => ({
    check: 'fallback',
    isUrgent: true,
    nodes,
    reason: `${foldNames(nodes)} fell silent in a trial of ${version}, and did not restart`,
    hint: 'unless it has lost its power or its network, the version freezes the PC: choose another, and reset the PC',
  }));
}

interface Failure {
  readonly version: string;
  readonly fallback: string;
  readonly how: string;
  readonly hasFallenBack: boolean;
  readonly hasReverted: boolean;
}

function failureOf(record: NodeRecord, images: StoredImages): Failure | undefined {
  const failed = standingFailures(record, images);
  if (failed === undefined || record.isDormant) return undefined;
  if (record.good === undefined || !images.exists(record.good.version)) return undefined;
  const { version, failures } = failed;
  const how = [...new Set(failures)].join('; then ');
  const hasFallenBack = failures.length >= maxFailures;
  return { version, fallback: record.good.version, how, hasFallenBack, hasReverted: record.revertedFor === version };
}

function describeFailure({ version, fallback, how, hasFallenBack }: Failure, nodes: readonly string[]): string {
  const names = foldNames(nodes);
  return hasFallenBack
    ? `${version} has failed twice on ${names}, which ${nodes.length === 1 ? 'boots' : 'boot'} ${fallback} instead: ${how}`
    : `${version} has failed once on ${names}: ${how}`;
}

function adviseOn({ version, fallback, hasFallenBack }: Failure, images: ShownImages): string {
  if (!hasFallenBack) return `no action is needed: after a second failure, a node boots ${fallback} again`;
  return images.current(imageOf(version)) === version
    ? `to take it from all nodes, run: farm image use ${fallback}; to try it again, run: farm image use ${version}`
    : 'this version is not current, so other nodes do not get it; correct the image, and make a new version';
}

/** Reads the journal, so that it works without a server. */
export const doctor: DoctorCheck = ({ farm: { directory, fallback } }) =>
  fallback === undefined
    ? []
    : failureProblems(readRecords(directory), new Images(directory, [])).map(({ check, reason, hint }) => ({
        check,
        state: 'warn',
        message: reason,
        hint,
      }));

export function heldVersions(directory: string): readonly HeldVersion[] {
  const images = new Images(directory, []);
  const fallenBack = new Map<string, string[]>();
  const others = new Map<string, string[]>();
  for (const record of readRecords(directory)) {
    if (record.good === undefined || record.isDormant) continue;
    const nodes = failureOf(record, images)?.hasFallenBack === true ? fallenBack : others;
    nodes.getOrInsert(record.good.version, []).push(record.node);
  }
  const outdated = [...others].filter(([version]) => images.current(imageOf(version)) !== version);
  return [
    ...[...fallenBack].map(([version, nodes]) => ({
      version,
      reason: `${foldNames(nodes)} fell back to it`,
      bootedBy: nodes,
    })),
    ...outdated.map(([version, nodes]) => ({
      version,
      reason: `${foldNames(nodes)} can fall back to it`,
      isSpare: true,
    })),
  ];
}
