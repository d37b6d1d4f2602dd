// Serves the page: its files, its API and /metrics. `farm serve` asks here before it looks for a boot file.

import { fullBudget } from '../base/budget.ts';
import type { Clock } from '../base/clock.ts';
import { sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { HttpAnswer } from '../boot/http/answers.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import { answerApi } from './api/answer.ts';
import { type Api, type Audience, apiPath } from './api/operation.ts';
import { Commands } from './commands.ts';
import { LastHour, sampleEvery } from './last-hour.ts';
import { metricsText, metricsType } from './metrics.ts';
import type { Page, PageParts } from './page-parts.ts';
import { Passwords } from './passwords.ts';
import { PlanFile } from './plan-file.ts';
import type { RecentLog } from './recent-log.ts';
import { isReporting, openRoom, roomFiller } from './room.ts';
import type { RoomMaps } from './shapes.ts';
import { Tokens } from './tokens.ts';
import { Watchers } from './watchers.ts';

export interface PageOptions {
  /** Directory with the files that browsers load. */
  readonly files: string;
  /** Path of the command `farm`. */
  readonly command: string;
  readonly recentLog: RecentLog;
  readonly log: Log;
  readonly clock: Clock;
}

const metricsPath = '/metrics';
const files = new Map([['/', 'index.html'], ...['page.js', 'page.css', 'icon.svg'].map((name) => [`/page/${name}`, name] as const)]);

/** Browsers run nothing but the page's own script, make no markup from texts, and show the page in no frame. */
const guards = {
  'Content-Security-Policy': [
    "default-src 'none'",
    ...['script-src', 'style-src', 'img-src', 'connect-src'].map((kind) => `${kind} 'self'`),
    ...['base-uri', 'form-action', 'frame-ancestors'].map((kind) => `${kind} 'none'`),
    "require-trusted-types-for 'script'",
  ].join('; '),
  'X-Content-Type-Options': 'nosniff',
  'Referrer-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Cache-Control': 'no-cache',
};

export function openPage(parts: PageParts, { files: directory, command, recentLog, log, clock }: PageOptions): Page {
  const { live, status, reportOf } = parts;
  const planFile = new PlanFile(live);
  const audience = (room: () => RoomMaps): Audience => ({ room, watchers: new Watchers(room, log) });
  const everybody = audience(() => openRoom(status(), clock.now()));
  let fill = roomFiller(live.published.farm, reportOf);
  live.onPublish(({ farm }) => {
    fill = roomFiller(farm, reportOf);
  });
  const signedIn = audience(() => fill(everybody.room(), planFile.read()));
  const api: Api = {
    ...parts,
    everybody,
    signedIn,
    planFile,
    recentLog,
    log,
    clock,
    commands: new Commands([command, '-C', live.directory]),
    tokens: new Tokens(live.directory),
    passwords: new Passwords(),
    lastHour: new LastHour(),
    refusedLogins: fullBudget(clock.now()),
  };
  const sampling = setInterval(() => {
    try {
      const { nodes } = status();
      const jobs = nodes.filter(isReporting).reduce((sum, { name }) => sum + (reportOf(name)?.jobs?.length ?? 0), 0);
      api.lastHour.sample(nodes, jobs, clock.now());
    } catch (error) {
      log('error', 'page.failed', { reason: sentence(error) });
    }
  }, sampleEvery).unref();

  async function answerTo(request: HttpRequest): Promise<HttpAnswer> {
    const path = files.get(request.path);
    if (path !== undefined) return { kind: 'file', directory, path };
    return request.path === metricsPath ? { kind: 'text', type: metricsType, text: metricsText(status(), clock.now()) } : answerApi(request, api);
  }

  return {
    has: (path) => files.has(path) || path === metricsPath || path.startsWith(`${apiPath}/`),
    async answer(request) {
      const answer = await answerTo(request);
      return { ...answer, headers: { ...guards, ...answer.headers } };
    },
    close() {
      clearInterval(sampling);
      api.commands.close();
      for (const { watchers } of [everybody, signedIn]) watchers.close();
    },
  };
}
