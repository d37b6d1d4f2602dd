// Connects the switches to `farm serve`: the nodes' requests, the control socket, the status and the web UI.
import { readJson } from '../../base/json/read.ts';
import { controlAnswer } from '../../server/control-answer.ts';
import type { FeatureServer } from '../../server/feature-server.ts';
import { switchOperations } from './operations.ts';
import { readRequest, switchesPath } from './requests.ts';
import { Switchboard } from './switchboard.ts';
import { blockText, switchProblems } from './text.ts';

/** A state also changes with the time, with farm.yaml and with a teacher's login. */
const refreshIntervalMs = 1000;

export const server: FeatureServer = {
  open(context) {
    const board = new Switchboard(context);
    return {
      prepare: async () => board.load(),
      async start() {
        const timer = setInterval(() => board.states.refresh(), refreshIntervalMs);
        return {
          name: 'offline',
          sockets: [],
          close() {
            clearInterval(timer);
            return board.close();
          },
        };
      },
      nodeCalls: new Map([['/offline/state', board.states.call]]),
      async route({ path, client, body }, next) {
        if (client !== undefined || path !== switchesPath) return next();
        return controlAnswer(() => board.answer(readJson(String(body ?? ''), readRequest)));
      },
      describe(status) {
        const blocks = board.blocks();
        if (blocks.length === 0) return status;
        const rooms = context.live.published.farm.rooms.filter(({ name }) => blocks.some(({ room }) => room === name));
        return {
          ...status,
          switchedOff: blocks.map(blockText),
          problems: [...(status.problems ?? []), ...rooms.flatMap((room) => switchProblems(board.view(room, status)))],
        };
      },
    };
  },
  page: { operations: switchOperations },
};
