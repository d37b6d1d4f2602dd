// Serves the web UI, its API, the manual and /metrics. These routes take precedence over boot files.

import type { Clock } from '../base/clock.ts';
import { errorMessage } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { fullBudget } from '../base/log-budget.ts';
import { outsiderRefusal } from '../boot/http/outsider.ts';
import type { HttpResponse } from '../boot/http/responses.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import { mayViewFarm } from '../config/addresses/insiders.ts';
import { findingJson } from '../doctor/finding.ts';
import { isReporting } from '../nodes/machines/status.ts';
import { allOperations, handleApiRequest } from './api/dispatch.ts';
import type { PageFeature } from './api/operation.ts';
import { type Api, apiPath } from './api/operation.ts';
import { Audiences } from './audiences.ts';
import { Commands } from './commands.ts';
import { LastHour, sampleIntervalMs } from './last-hour.ts';
import { answerManual, isManualPath, type ManualDirectories } from './manual.ts';
import { metricsText, metricsType } from './metrics.ts';
import type { Page, PageParts } from './page-parts.ts';
import { Passwords } from './passwords.ts';
import { PlanFile } from './plan-file.ts';
import type { RecentLog } from './recent-log.ts';
import type { DescribeAccount } from './room.ts';
import { Tokens } from './tokens.ts';

export interface PageOptions {
  /** Directory of static assets. */
  readonly files: string;
  readonly manual: ManualDirectories;
  /** Path of the command `farm`. */
  readonly command: string;
  readonly features: readonly PageFeature[];
  readonly recentLog: RecentLog;
  readonly log: Log;
  readonly clock: Clock;
}

const metricsPath = '/metrics';
const files = new Map([
  ['/', 'index.html'],
  ...['page.js', 'page.css', 'icon.svg'].map((name) => [`/page/${name}`, name] as const),
]);

/** Allow only our own script, and forbid HTML injection and framing. */
const securityHeaders = {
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

export function openPage(parts: PageParts, options: PageOptions): Page {
  const { files: directory, manual, command, features, recentLog, log, clock } = options;
  const { live, status, reportOf } = parts;
  const planFile = new PlanFile(live);
  let lastNodes = live.published.farm.nodes;
  live.onPublish(({ farm }) => {
    planFile.followRenames(lastNodes).catch((error) => log('error', 'page.failed', { reason: errorMessage(error) }));
    lastNodes = farm.nodes;
  });
  const roles = features.flatMap(({ role }) => role ?? []);
  const describeAccount: DescribeAccount = (user) =>
    Object.assign({}, ...features.map((feature) => feature.describeAccount?.(user)));
  const problems = () =>
    features.flatMap((feature) => feature.problems?.(live.published.farm, clock.now()) ?? []).map(findingJson);
  const api: Api = {
    ...parts,
    operations: allOperations(features),
    roles,
    audiences: new Audiences({ ...parts, planFile, roles, describeAccount, problems, log, clock }),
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
      log('error', 'page.failed', { reason: errorMessage(error) });
    }
  }, sampleIntervalMs).unref();

  async function handleRequest(request: HttpRequest): Promise<HttpResponse> {
    const path = files.get(request.path);
    if (path !== undefined) return { kind: 'file', directory, path };
    if (isManualPath(request.path)) return answerManual(request, manual);
    if (request.path !== metricsPath) return handleApiRequest(request, api);
    if (!mayViewFarm(live.published.farm, request.client)) return outsiderRefusal(request.client);
    return { kind: 'text', type: metricsType, text: metricsText(status(), clock.now(), await parts.diskActivity()) };
  }

  return {
    has: (path) => files.has(path) || isManualPath(path) || path === metricsPath || path.startsWith(`${apiPath}/`),
    async answer(request) {
      const answer = await handleRequest(request);
      return { ...answer, headers: { ...securityHeaders, ...answer.headers } };
    },
    close() {
      clearInterval(sampling);
      api.commands.close();
      api.audiences.close();
    },
  };
}
