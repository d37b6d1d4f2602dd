// The parts of the running server that the page works with, and the page as the server sees it. src/page/ makes the one from the other.
import type { HttpAnswer } from '../boot/http/answers.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import type { AgentReport } from '../cluster/messages/server/report.ts';
import type { JobsOptions } from '../farm/jobs/jobs.ts';
import type { FarmStatus } from '../farm/machines/status.ts';
import type { LiveFarm } from '../farm/published/live.ts';

export interface PageParts {
  readonly live: Pick<LiveFarm, 'directory' | 'published' | 'onPublish' | 'readNow'>;
  readonly status: () => FarmStatus;
  /** Returns the last report of a node's agent, however old it is. */
  readonly reportOf: (node: string) => AgentReport | undefined;
  readonly ask: JobsOptions['ask'];
}

export interface Page {
  /** Returns true if the path is one of the page's. */
  readonly has: (path: string) => boolean;
  readonly answer: (request: HttpRequest) => Promise<HttpAnswer>;
  /** Ends all streams of events. */
  readonly close: () => void;
}
