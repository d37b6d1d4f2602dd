// The values that the API answers with. The browser has its types from here, and /api/v1/openapi.json its schemas.
import * as z from 'zod';
import { bootStages } from '../farm/machines/observed.ts';

/** Columns and rows of the largest plan. */
export const [columnsMax, rowsMax] = [200, 2000];

const time = z.number().describe('milliseconds since 1970');

const machineShape = z.object({
  id: z.int(),
  address: z.string(),
  mac: z.string().optional(),
  stage: z.enum(['off', 'silent', ...bootStages]),
  detail: z.string().optional(),
  since: time.optional(),
  isAway: z.boolean().describe('true if no kernel has followed the loader for minutes: mostly the machine runs its own disk, or is off'),
  reached: z.partialRecord(z.enum(bootStages), time).optional().describe('the stages of this boot'),
  flags: z.array(z.string()).describe('as in farm status'),
  measures: z
    .object({
      cpus: z.int(),
      busy: z.number().describe('part of the time in which the processors work, 0 to 1'),
      load: z.number().describe('1 is one busy standard processor'),
      memory: z.number().describe('bytes'),
      memoryUsed: z.number().describe('part of the memory that is not available, 0 to 1'),
    })
    .optional(),
});

const jobShape = z.object({
  home: z.string(),
  node: z.string(),
  goingTo: z.string().optional(),
  user: z.string(),
  command: z.string(),
  state: z.enum(['starting', 'running', 'stopped']),
  cpu: z.number().describe('processors that the job wants'),
  memory: z.number().describe('bytes'),
  used: z.number().describe('milliseconds of processor time'),
  moves: z.int(),
});

export const troubleShape = z.object({
  check: z.string(),
  state: z.enum(['ok', 'warn', 'bad']),
  says: z.string(),
  remedy: z.string().optional(),
  nodes: z.array(z.string()).readonly().optional(),
});

export const placeShape = z.object({ column: z.int().min(0).lt(columnsMax), row: z.int().min(0).lt(rowsMax) });

export const roomShape = z.object({
  machines: z.record(z.string(), machineShape).describe('by name'),
  strangers: z.record(z.string(), z.object({ detail: z.string().optional(), lastSeen: time })).describe('by MAC address'),
  troubles: z.record(z.string(), troubleShape).describe('by their sentence'),
  places: z.record(z.string(), placeShape).describe('by name of the machine; empty without a login'),
  uses: z.record(z.string(), z.object({ image: z.string(), people: z.array(z.string()) })).describe('by name of the machine; empty without a login'),
  jobs: z.record(z.string(), jobShape).describe('by id; empty without a login'),
});

export const sessionShape = z.object({
  farm: z.string(),
  user: z.string().optional().describe('absent without a login'),
  maySignIn: z.boolean().describe('false over plain HTTP from another machine'),
  takesPasswords: z.boolean(),
  httpsPort: z.int().optional(),
});

const curve = z.array(z.number().nullable());
export const historyShape = z.object({
  end: time,
  step: z.number().describe('milliseconds between two values; null stands where nothing is known'),
  busy: curve,
  memoryUsed: curve,
  up: curve.optional().describe('machines; only for the whole farm'),
  jobs: curve.optional().describe('only for the whole farm'),
});

export const textShape = z.object({ text: z.string() });

export type Room = z.infer<typeof roomShape>;
export type Machine = z.infer<typeof machineShape>;
export type Job = z.infer<typeof jobShape>;
export type Trouble = z.infer<typeof troubleShape>;
export type Place = z.infer<typeof placeShape>;
export type Session = z.infer<typeof sessionShape>;
export type History = z.infer<typeof historyShape>;

/** The room with a Map for each part, as server and browser keep it. */
export type RoomMaps = { readonly [Part in keyof Room]: ReadonlyMap<string, Room[Part][string]> };
