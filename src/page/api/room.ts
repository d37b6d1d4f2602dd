// The operations on the room as a whole: its state, its events, its plan, its last hour and its troubles.
import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import { readJson } from '../../base/fields.ts';
import type { HttpAnswer } from '../../boot/http/answers.ts';
import { storedImages } from '../../farm/images/stored-images.ts';
import { roomJson } from '../room.ts';
import { historyShape, placeShape, roomShape, troubleShape } from '../shapes.ts';
import { type Audience, type Call, nodeNamed, nothing, type Operation, order, reading } from './operation.ts';

const findings = z.array(troubleShape);

export const roomOperations: readonly Operation[] = [
  reading({ path: '/room', summary: 'Machines, strangers, troubles and jobs', isOpen: true, answer: roomShape }, (call) => roomJson(audienceOf(call).room())),
  {
    method: 'GET',
    path: '/events',
    isOpen: true,
    answer: 'events',
    run: async (call) => events(call),
    summary: 'The event `room` once, then each second `change`: the items that have changed, and null for those that are gone',
  },
  reading({ path: '/history', summary: 'The last hour of the whole farm', answer: historyShape }, ({ api }) => api.lastHour.ofFarm()),
  reading({ path: '/doctor', summary: 'The findings of `farm doctor`', answer: findings }, async ({ api }) =>
    readJson((await api.commands.run('doctor', '--json')).out, (value) => findings.parse(value)),
  ),
  reading({ path: '/images', summary: 'The images that nodes can boot', answer: z.array(z.string()) }, ({ api }) =>
    storedImages(api.live.directory).flatMap(({ name, current }) => (current === undefined ? [] : [name])),
  ),
  order(
    {
      path: '/places',
      summary: 'Gives machines their places in room.txt',
      question: z.strictObject({ places: z.record(z.string(), placeShape) }),
      answer: nothing,
    },
    async ({ places }, { api }) => {
      await api.planFile.place(new Map(Object.entries(places).map(([name, place]) => [nodeNamed(api, name).name, place])));
      return {};
    },
  ),
];

function audienceOf({ api, login }: Call): Audience {
  return login === undefined ? api.everybody : api.signedIn;
}

function events(call: Call): HttpAnswer {
  const { api, login, request } = call;
  const { watchers } = audienceOf(call);
  if (watchers.isFullFor(request.client)) throw new FarmError('page.busy', 'too many browsers look at this farm', 'close one of them');
  const mayGoOn = (): boolean => login === undefined || api.tokens.find(login.token, api.clock.now()) !== undefined;
  return { kind: 'events', source: watchers.source({ client: request.client, mayGoOn }) };
}
