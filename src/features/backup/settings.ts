// The key `backup` of farm.yaml: where backups go, and how many are kept.
import { resolve } from 'node:path';
import * as z from 'zod';
import { defineSettings } from '../../config/feature-settings.ts';
import { sizeSchema } from '../../config/quantities.ts';

/** How many daily, weekly and monthly backups to keep (the last of each period). */
export interface KeepRules {
  readonly daily: number;
  readonly weekly: number;
  readonly monthly: number;
}

interface BackupSetting {
  /** A directory or restic location such as `sftp:backup@nas:/srv/lab`. */
  readonly to: string | undefined;
  readonly passwordFile: string;
  readonly keep: KeepRules;
  /** The total size up to which one owner's nearly empty sparse files are read with their holes. */
  readonly maxSparseBytes: number;
}

declare module '../../config/farm.ts' {
  interface Farm {
    readonly backup: BackupSetting;
  }
}

const countSchema = z.int().min(0).max(10_000);
const keepSchema = z.strictObject({
  daily: countSchema.default(7),
  weekly: countSchema.default(5),
  monthly: countSchema.default(12),
});
const backupObjectSchema = z.strictObject({
  to: z.string().min(1).optional(),
  password_file: z.string().min(1).default('state/backup-password'),
  max_sparse: sizeSchema.default(16 * 1024 ** 3),
  keep: keepSchema
    .refine(({ daily, weekly, monthly }) => daily + weekly + monthly > 0, 'expected at least one backup to keep')
    .default(keepSchema.parse({})),
});

export const backupSchema = backupObjectSchema.default(backupObjectSchema.parse({})).transform(
  ({ to, password_file: passwordFile, keep, max_sparse: maxSparseBytes }): BackupSetting => ({
    to,
    passwordFile,
    keep,
    maxSparseBytes,
  }),
);

export const settings = defineSettings({
  keys: { backup: backupSchema },
  maps: { backup: backupObjectSchema, 'backup.keep': keepSchema },
  toFarm: ({ backup }, { directory }) => ({
    backup: { ...backup, passwordFile: resolve(directory, backup.passwordFile) },
  }),
});
