// The results of handing out and collecting, as `--json` and the API give them.
import * as z from 'zod';
import type { Components } from '../../../tree/disk/search.ts';
import type { Omission } from './source-folder.ts';

/** Per pupil, who can make thousands. */
const maxNamedOmissions = 10;
const maxShownPathLength = 200;

const pupilReportSchema = z.object({
  login: z.string(),
  copied: z.int().describe('files'),
  kept: z.int().describe('files that the pupil had already, and that were not touched'),
  leftOut: z.array(z.string()).describe('each with its reason; at most ten, then their number'),
  failed: z.string().optional().describe('why nothing was copied'),
});

export const reportSchema = z.object({
  folder: z.string().describe("where the copies are: in each pupil's home, or in the teacher's"),
  leftOut: z.array(z.string()).describe("of the teacher's folder"),
  pupils: z.array(pupilReportSchema),
});

export const handoutsSchema = z.object({
  folders: z.array(z.string()).describe("in the teacher's home"),
  handedOut: z.array(z.object({ name: z.string(), pupils: z.int().describe('how many have it') })),
});

export type PupilReport = z.infer<typeof pupilReportSchema>;
export type Report = z.infer<typeof reportSchema>;
export type Handouts = z.infer<typeof handoutsSchema>;

export function failedReport(login: string, failed: string): PupilReport {
  return { login, copied: 0, kept: 0, leftOut: [], failed };
}

/** Names on disk are bytes, held as Latin-1. */
export function pathText(path: Components): string {
  return Buffer.from(path.join('/'), 'latin1').toString();
}

export function omissionTexts(omissions: readonly Omission[]): string[] {
  const named = omissions
    .slice(0, maxNamedOmissions)
    .map(({ path, reason }) => `${pathText(path).slice(0, maxShownPathLength) || '.'}: ${reason}`);
  const more = omissions.length - named.length;
  return more > 0 ? [...named, `and ${more} more`] : named;
}
