// The operations on a job: why it stays, and moving it. Both are questions to the agent of the job's home.
import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import { readWhere, readWhy } from '../../cluster/messages/server/jobs.ts';
import type { Node } from '../../farm/config/farm.ts';
import { actPatience, listPatience } from '../../farm/jobs/jobs.ts';
import { textShape } from '../shapes.ts';
import { type Call, nodeNamed, type Operation, order, reading } from './operation.ts';

const target = z.strictObject({ node: z.string().optional().describe('absent for the home of the job') });

export const jobOperations: readonly Operation[] = [
  reading({ path: '/jobs/{name}/why', summary: 'What keeps a job where it is: `why` on its home', answer: textShape }, async (call) => ({
    text: readWhy(await call.api.ask(homeOf(call), { ask: 'why', job: call.name }, listPatience)).join('\n'),
  })),
  order(
    {
      path: '/jobs/{name}/move',
      summary: 'Moves a job, and answers when it has arrived: `migrate` on its home',
      question: target,
      answer: z.object({ node: z.string() }),
    },
    async ({ node }, call) => {
      const { api, name: job } = call;
      const home = homeOf(call);
      const at = readWhere(await api.ask(home, { ask: 'move', job, node: (node === undefined ? home : nodeNamed(api, node)).id }, actPatience));
      return { node: api.live.published.farm.nodes.find(({ id }) => id === at)?.name ?? String(at) };
    },
  ),
];

function homeOf({ api, name }: Call): Node {
  const home = api.live.published.farm.nodes.find((node) => api.reportOf(node.name)?.jobs?.some(({ id }) => id === name));
  if (home === undefined) throw new FarmError('job.unknown', `there is no job ${name.slice(0, 60)}`, 'farm job list shows them');
  return home;
}
