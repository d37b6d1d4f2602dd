// The interfaces between the running server and the web UI.

import type { HttpResponse } from '../boot/http/responses.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import type { AgentReport } from '../cluster/messages/server/report.ts';
import type { RequestedActions } from '../config/actions.ts';
import type { DiskActivity } from '../config/disks/activity.ts';
import type { JobsOptions } from '../nodes/jobs/jobs.ts';
import type { Activity, FarmStatus } from '../nodes/machines/status.ts';
import type { LiveFarm } from '../overlays/live.ts';

export interface PageParts {
  readonly live: Pick<LiveFarm, 'directory' | 'published' | 'onPublish' | 'readNow'>;
  /** An administrator gets the status of `farm status`. By default, the problems name no user and quote no file. */
  readonly status: (reader?: 'administrator') => FarmStatus;
  readonly activities: (status: FarmStatus) => readonly Activity[];
  /** Returns what `farm boot` has set for a node. */
  readonly requestedActions: (node: string) => RequestedActions;
  readonly diskActivity: () => Promise<DiskActivity>;
  /** Returns the last report of a node's agent, however old it is. */
  readonly reportOf: (node: string) => AgentReport | undefined;
  readonly ask: JobsOptions['ask'];
}

export interface Page {
  /** Returns true for web UI paths. */
  readonly has: (path: string) => boolean;
  readonly answer: (request: HttpRequest) => Promise<HttpResponse>;
  /** Closes all event streams. */
  readonly close: () => void;
}
