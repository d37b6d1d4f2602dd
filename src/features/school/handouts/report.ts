// Builds the parts of the report on handing out or collecting.

import type { Components } from '../../../vfs/disk/search.ts';
import type { PupilReport } from '../page/schemas.ts';
import type { Omission } from './source-folder.ts';

/** The most omitted files that are named for a pupil, who can make thousands. */
const maxNamedOmissions = 10;
const maxShownPathLength = 200;

export function failedReport(login: string, failed: string): PupilReport {
  return { login, copied: 0, kept: 0, leftOut: [], failed };
}

/** Names on disk are bytes, held as Latin-1. */
export function pathText(path: Components): string {
  return Buffer.from(path.join('/'), 'latin1').toString();
}

export function omissionTexts(omissions: readonly Omission[]): string[] {
  return firstFew(omissions.map(({ path, reason }) => `${shortPath(path)}: ${reason}`));
}

export function pathTexts(paths: readonly Components[]): string[] {
  return firstFew(paths.map(shortPath));
}

function shortPath(path: Components): string {
  return pathText(path).slice(0, maxShownPathLength) || '.';
}

function firstFew(texts: readonly string[]): string[] {
  const named = texts.slice(0, maxNamedOmissions);
  const more = texts.length - named.length;
  return more > 0 ? [...named, `and ${more} more`] : named;
}
