// The keys `mounts` and `disks` of farm.yaml: other servers' file systems, and local disks (docs/nodes/storage.md).
import * as z from 'zod';
import { isWithin } from '../../base/files/paths.ts';
import { sizeSchema } from '../quantities.ts';
import { type SharedPath, sharedPathProblem } from '../shared.ts';
import { type EntryError, namedEntriesSchema } from './named-entries.ts';

const mebibyte = 1024 ** 2;

function mountPointSchema(exceptions: readonly string[] = []): z.ZodString {
  return z.string().superRefine((path, context) => {
    const message = exceptions.includes(path) ? undefined : sharedPathProblem(path, 'mounted');
    if (message !== undefined) context.addIssue({ code: 'custom', message });
  });
}

const fstabField = (example: string) => z.string().regex(/^(?!#)[!-~]+$/, `expected one word such as ${example}`);

export const mountSchema = z.strictObject({
  from: fstabField('nas:/tank/data').optional(),
  type: fstabField('nfs, lustre or ceph').optional().meta({ public: true }),
  options: z
    .preprocess((value) => (typeof value === 'string' ? value.split(',') : value), z.array(fstabField('vers=4.2')))
    .meta({ shortForm: { type: 'string' } })
    .optional(),
});

export const mountsSchema = namedEntriesSchema(
  mountPointSchema(),
  z
    .preprocess((value) => (typeof value === 'string' ? { from: value } : value), mountSchema)
    .meta({ shortForm: { type: 'string' } }),
);

export const diskSchema = z.strictObject({
  device: z
    .string()
    .regex(/^\/dev(\/\w[\w.:+@=-]*)+$/, 'expected a whole disk, such as /dev/disk/by-path/pci-0000:00:17.0-ata-1')
    .refine((path) => !/(\/[sv]d[a-z]+|\/nvme\d+n\d+p|-part)\d+$/.test(path), 'expected a whole disk, not a partition')
    .optional(),
  scratch: mountPointSchema(['/tmp', '/var/tmp']).optional(),
  format: z.enum(['ext4', 'xfs', 'btrfs']).optional().meta({ public: true }),
  swap: sizeSchema
    .refine((bytes) => bytes >= 16 * mebibyte && bytes % mebibyte === 0, 'expected whole megabytes, at least 16m')
    .optional()
    .meta({ public: true }),
});

export const disksSchema = namedEntriesSchema(
  z.string().regex(/^[a-z][a-z0-9-]{0,30}$/, 'expected a name such as local, of lowercase letters, digits and hyphens'),
  diskSchema,
);

/** `name` is the mount point. */
export type MountSetting = Readonly<z.output<typeof mountSchema> & { name: string }>;
export type DiskSetting = Readonly<z.output<typeof diskSchema> & { name: string }>;

interface Storage {
  readonly shared: readonly SharedPath[];
  readonly mounts: readonly MountSetting[];
  readonly disks: readonly DiskSetting[];
}

export function* mountErrors({ mounts, shared }: Storage): Iterable<EntryError> {
  for (const { name, from, type = 'nfs' } of mounts) {
    if (from === undefined) yield { name, message: 'a mount needs `from`, such as nas:/tank/data' };
    else if (/^nfs4?$/.test(type) && !/^[^/]+:\//.test(from))
      yield { name, message: 'expected SERVER:/PATH for NFS; other file systems need `type`' };
    if (shared.some(({ path }) => path === name))
      yield { name, message: `farm serves ${name} itself; remove it from the profile's \`shared\`` };
  }
}

export function* diskErrors({ disks, mounts, shared }: Storage): Iterable<EntryError> {
  const mountPoints = [...shared.map(({ path }) => path), ...mounts.map(({ name }) => name)];
  for (const { name, device, scratch, swap } of disks) {
    const first = disks.find((disk) => disk.device === device)?.name;
    if (device === undefined) yield { name, message: 'a disk needs `device`, since farm never chooses one' };
    else if (first !== name) yield { name, message: `${device} is the disk ${first} already` };
    if ((scratch ?? swap) === undefined) yield { name, message: 'expected `scratch` or `swap`, or both' };
    if (scratch === undefined) continue;
    const above = mountPoints.find((path) => isWithin(scratch, path));
    if (above !== undefined) yield { name, message: `${scratch} collides with the mount at ${above}` };
    mountPoints.push(scratch);
  }
}
