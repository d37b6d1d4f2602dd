// Farm-wide API operations: state, events, floor plan, history and problems.
import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import { readJson } from '../../base/json/read.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import { mayViewFarm } from '../../config/addresses/insiders.ts';
import { storedImages } from '../../image-store/stored-images.ts';
import { roomJson } from '../room.ts';
import { historySchema, placeSchema, problemSchema, roomSchema } from '../schemas.ts';
import {
  type Call,
  emptySchema,
  findLogin,
  getOperation,
  nodeNamed,
  type Operation,
  postOperation,
} from './operation.ts';

const findings = z.array(problemSchema);

export const roomOperations: readonly Operation[] = [
  getOperation(
    { path: '/room', summary: 'Get nodes, unknown machines, problems and jobs', isOpen: true, answer: roomSchema },
    (call) => roomJson(audienceOf(call).room()),
  ),
  {
    method: 'GET',
    path: '/events',
    isOpen: true,
    answer: 'events',
    run: async (call) => events(call),
    summary: 'Stream one `room` event, then a `change` event every second with the changed items (null if removed)',
  },
  getOperation(
    { path: '/history', summary: 'Get farm-wide metrics for the last hour', answer: historySchema },
    ({ api }) => api.lastHour.ofFarm(),
  ),
  getOperation({ path: '/doctor', summary: 'Run `farm doctor`', answer: findings }, async ({ api }) =>
    readJson((await api.commands.run('doctor', '--json')).out, (value) => findings.parse(value)),
  ),
  getOperation({ path: '/images', summary: 'List bootable images', answer: z.array(z.string()) }, ({ api }) =>
    storedImages(api.live.directory).flatMap(({ name, current }) => (current === undefined ? [] : [name])),
  ),
  postOperation(
    {
      path: '/places',
      summary: 'Set node positions in room.txt',
      requestSchema: z.strictObject({ places: z.record(z.string(), placeSchema) }),
      answer: emptySchema,
    },
    async ({ places }, { api }) => {
      await api.planFile.place(
        new Map(Object.entries(places).map(([name, place]) => [nodeNamed(api, name).name, place])),
      );
      return {};
    },
  ),
];

/** Throws `page.login` for a client outside the farm's networks that has no login. */
function audienceOf({ api, login, request }: Call) {
  if (login === undefined && !mayViewFarm(api.live.published.farm, request.client))
    throw new FarmError(
      'page.login',
      "from outside the farm's networks, you must log in to see this",
      'log in, or add this address to `page.viewers` in farm.yaml',
    );
  return api.audiences.of(login);
}

function events(call: Call): HttpResponse {
  const { api, login, request } = call;
  const { watchers } = audienceOf(call);
  if (watchers.isFullFor(request.client))
    throw new FarmError(
      'page.busy',
      'too many browsers are connected to this farm',
      'close the web UI in another browser or tab',
    );
  const mayGoOn = (): boolean =>
    login === undefined
      ? mayViewFarm(api.live.published.farm, request.client)
      : findLogin(api, login.token) !== undefined;
  return { kind: 'events', source: watchers.source({ client: request.client, isAuthorized: mayGoOn }) };
}
