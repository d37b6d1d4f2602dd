// Connects the exams to `farm serve`: the nodes' requests, the control socket, the status and the web UI.
import { readJson } from '../../base/json/read.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import type { Use } from '../../cluster/messages/server/use.ts';
import type { Node } from '../../config/farm.ts';
import { roomNamed } from '../../config/rooms.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { controlAnswer } from '../../server/control-answer.ts';
import type { FeatureServer, ServerContext } from '../../server/feature-server.ts';
import { linesOf } from '../../server/passwords/node-passwords.ts';
import { refuseUsers } from '../offline/node-states.ts';
import { Invigilator } from './invigilator.ts';
import { examOperations } from './operations.ts';
import { type ExamRequest, examRequestPath, readRequest } from './requests.ts';
import { isRunning, writersOf } from './rules.ts';
import type { Exam } from './schemas.ts';
import { confirmationsOf, examProblems, examText, viewOf } from './view.ts';

const catchUpIntervalMs = 60_000;

export const server: FeatureServer = {
  open(context) {
    const invigilator = new Invigilator(context);
    const { states } = invigilator;
    context.live.onPublish(() => states.refresh());
    return {
      prepare: async () => invigilator.load(),
      async start() {
        const timer = setInterval(() => void invigilator.catchUp(), catchUpIntervalMs);
        return {
          name: 'exams',
          sockets: [],
          close() {
            clearInterval(timer);
            return invigilator.close();
          },
        };
      },
      nodeCalls: new Map([
        ['/exam/state', states.call],
        ['/exam/seat', (request, node) => onSeat(invigilator, request, node)],
      ]),
      async route({ path, client, body, keepOpen }, next) {
        if (client !== undefined || path !== examRequestPath) return next();
        keepOpen?.();
        return controlAnswer(async () => {
          const exams = await carryOut(invigilator, context, readJson(String(body ?? ''), readRequest));
          return exams.map((exam) => viewOf(exam, states, context));
        });
      },
      describe: (status) => describe(invigilator, context, status),
    };
  },
  page: { operations: examOperations },
};

async function onSeat(invigilator: Invigilator, request: HttpRequest, node: Node): Promise<HttpResponse> {
  const [uid] = linesOf(request);
  return (
    refuseUsers(request) ?? { kind: 'text', text: (await invigilator.seat(Number(uid), node)) ? 'seated\n' : 'no\n' }
  );
}

async function carryOut(
  invigilator: Invigilator,
  { live }: ServerContext,
  request: ExamRequest,
): Promise<readonly Exam[]> {
  switch (request.action) {
    case 'start':
      return [await invigilator.start(request)];
    case 'extend':
      return [await invigilator.extend(request)];
    case 'end':
      return [await invigilator.end(request)];
    case 'list': {
      const room = request.room && roomNamed(live.published.farm, request.room).name;
      const exams = invigilator.exams.filter((exam) => exam.room === (room ?? exam.room));
      await Promise.all(exams.map((exam) => invigilator.noteSaves(exam, writersOf(exam))));
      return exams;
    }
  }
}

/** An exam counts as a use of each node in its room, so roll-outs and opening hours leave the spare PCs alone too. */
function describe({ exams, states }: Invigilator, { live, clock }: ServerContext, status: FarmStatus): FarmStatus {
  const { farm, byName } = live.published;
  const running = exams.filter(isRunning);
  const problems = exams.flatMap((exam) =>
    examProblems(exam, confirmationsOf(exam, farm, states, status), clock.now()),
  );
  if (running.length + problems.length === 0) return status;
  const withExam = (node: NodeStatus): NodeStatus =>
    node.agent !== undefined && running.some(({ room }) => room === byName.get(node.name)?.room.name)
      ? { ...node, agent: { ...node.agent, uses: [...(node.agent.uses ?? []), 'exam' satisfies Use] } }
      : node;
  return {
    ...status,
    nodes: status.nodes.map(withExam),
    exams: running.map(examText),
    problems: [...(status.problems ?? []), ...problems],
  };
}
