// API response schemas: the source of the browser's types and of /api/v1/openapi.json.
import * as z from 'zod';
import { languages } from '../base/language.ts';
import { bootStages } from '../nodes/machines/observed.ts';

/** Floor plan size limits. */
export const maxColumns = 200;
export const maxRows = 2000;

const time = z.number().describe('milliseconds since 1970');

const machineSchema = z.object({
  id: z.int(),
  address: z.string(),
  mac: z.string().optional(),
  room: z.string(),
  stage: z.enum(['off', 'silent', ...bootStages]),
  detail: z.string().optional(),
  since: time.optional(),
  isAway: z
    .boolean()
    .describe(
      'true if no kernel has followed the boot loader for minutes; usually the machine booted from disk or is off',
    ),
  isStuck: z.boolean().describe('true if the boot will not finish by itself; a problem says why'),
  waiting: z.boolean().optional().describe("true while a download waits in the server's queue"),
  reached: z.partialRecord(z.enum(bootStages), time).optional().describe('when each stage of this boot was reached'),
  flags: z.array(z.string()).describe('as in farm status'),
  version: z.string().optional().describe('the NAME/VERSION that the machine reports to run'),
  inUse: z.string().optional().describe('a clause that says what a shutdown would interrupt; absent if idle or off'),
  nextBoot: z
    .object({
      action: z.string().describe('default, or the boot action that takes the place of a normal boot'),
      version: z.string().optional().describe("NAME/VERSION; absent if the machine's image is not built"),
      isTrial: z.boolean(),
      why: z.array(z.string()).describe('clauses for people, the main reason first'),
    })
    .optional(),
  measures: z
    .object({
      cpus: z.int(),
      busy: z.number().describe('CPU utilization, 0 to 1'),
      load: z.number().describe('1 is one busy standard CPU'),
      memory: z.number().describe('bytes'),
      memoryUsed: z.number().describe('fraction of memory in use, 0 to 1'),
      swapped: z.number().describe('bytes of swap in use'),
      lent: z.number().describe('bytes of memory that hold pages of other nodes'),
    })
    .optional(),
});

const jobSchema = z.object({
  home: z.string(),
  node: z.string(),
  goingTo: z.string().optional(),
  user: z.string(),
  command: z.string(),
  state: z.enum(['starting', 'running', 'stopped']),
  cpu: z.number().describe('CPU demand of the job'),
  memory: z.number().describe('bytes'),
  used: z.number().describe('CPU time in milliseconds'),
  moves: z.int(),
});

export const problemSchema = z.object({
  check: z.string(),
  state: z.enum(['ok', 'warn', 'bad']),
  says: z.string(),
  remedy: z.string().optional(),
  isUrgent: z.literal(true).optional().describe('present if farm status begins with this problem'),
  nodes: z.array(z.string()).readonly().optional(),
});

export const placeSchema = z.object({ column: z.int().min(0).lt(maxColumns), row: z.int().min(0).lt(maxRows) });

const strayPlaceSchema = placeSchema.extend({ room: z.string() });

const accountSchema = z.object({ login: z.string(), fullName: z.string().optional(), class: z.string().optional() });

const useSchema = z.object({
  image: z.string().describe('as in farm.yaml; empty for a teacher'),
  boot: z
    .object({ every: z.string(), once: z.string().optional() })
    .optional()
    .describe('the actions of every boot and of the next one, as in farm boot; absent for a teacher'),
  power: z.enum(['wol', 'ipmi', 'redfish']).optional().describe('absent for a teacher'),
  people: z.array(z.string()).describe('logins; a teacher gets only her own and those of her pupils'),
  accounts: z.array(accountSchema).describe('the same, with names and classes'),
  others: z.int().optional().describe('how many more are logged in'),
});

const activitySchema = z.object({
  hint: z.string().optional(),
  startedAt: time,
  groups: z
    .array(
      z.object({
        text: z.string(),
        state: z.enum(['idle', 'working', 'blocking', 'done']).describe('blocking if these machines hold the work up'),
        nodes: z.array(z.string()).readonly(),
      }),
    )
    .readonly()
    .describe('the machines that take part, by what they do or wait for'),
});

export const roomSchema = z.object({
  machines: z.record(z.string(), machineSchema).describe('by name'),
  strangers: z
    .record(z.string(), z.object({ detail: z.string().optional(), lastSeen: time }))
    .describe('by MAC address'),
  troubles: z.record(z.string(), problemSchema).describe('by message'),
  activities: z.record(z.string(), activitySchema).describe('long work of the server, such as a roll-out, by message'),
  results: z.record(z.string(), activitySchema).describe('the latest such work that has ended, by message'),
  places: z.record(z.string(), placeSchema).describe('in its room, by machine name; empty without a login'),
  strayPlaces: z.record(z.string(), strayPlaceSchema).describe('the places of names in room.txt that are no nodes'),
  uses: z.record(z.string(), useSchema).describe('by machine name; empty without a login'),
  jobs: z.record(z.string(), jobSchema).describe('by id; empty without a login'),
  files: z
    .record(z.string(), z.object({ loadedAt: time }))
    .describe('when the server last loaded farm.yaml, so that a client can ask again; empty without a login'),
});

export const sessionSchema = z.object({
  farm: z.string(),
  user: z.string().optional().describe('absent without a login'),
  role: z.enum(['admin', 'teacher']).optional().describe('absent without a login'),
  maySignIn: z.boolean().describe('false over plain HTTP from another machine'),
  takesPasswords: z.boolean(),
  mustSignIn: z.literal(true).optional().describe("present without a login, for a client outside the farm's networks"),
  httpsPort: z.int().optional(),
  machine: z.string().optional().describe('the node from which the request comes'),
  language: z.enum(languages).describe("that of the nodes' image"),
});

export const labSchema = z.record(z.string(), z.object({ isRunning: z.boolean() })).describe('by machine name');

const curve = z.array(z.number().nullable());
export const historySchema = z.object({
  end: time,
  step: z.number().describe('milliseconds between samples; missing samples are null'),
  busy: curve,
  memoryUsed: curve,
  up: curve.optional().describe('machines; only for the whole farm'),
  jobs: curve.optional().describe('only for the whole farm'),
});

const outcomeSchema = z.object({
  kind: z.enum(['state', 'told', 'failed']),
  detail: z.string().optional(),
  reason: z.string().optional(),
  remedy: z.string().optional(),
});
export const powerResultsSchema = z.array(z.object({ node: z.string(), by: z.string(), outcome: outcomeSchema }));

export const textSchema = z.object({ text: z.string() });

export const commandSchema = textSchema.extend({
  warnings: z.string().describe('the end of `text` that the command has written to standard error'),
});

export type Room = z.infer<typeof roomSchema>;
export type Machine = z.infer<typeof machineSchema>;
export type Use = z.infer<typeof useSchema>;
export type Account = z.infer<typeof accountSchema>;
export type Lab = z.infer<typeof labSchema>;
export type Job = z.infer<typeof jobSchema>;
export type Problem = z.infer<typeof problemSchema>;
export type Activity = z.infer<typeof activitySchema>;
export type CommandAnswer = z.infer<typeof commandSchema>;
export type PowerResults = z.infer<typeof powerResultsSchema>;
export type Place = z.infer<typeof placeSchema>;
export type StrayPlace = z.infer<typeof strayPlaceSchema>;
export type Session = z.infer<typeof sessionSchema>;
export type History = z.infer<typeof historySchema>;

/** In-memory form of the room, on both server and browser. */
export type RoomMaps = { readonly [Part in keyof Room]: ReadonlyMap<string, Room[Part][string]> };
