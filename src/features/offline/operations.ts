// The API operations on a room's switches.
import { getOperation, type Operation, postOperation } from '../../web/api/operation.ts';
import { confirmedSchema, refuseOtherLesson } from '../school/page/other-lesson.ts';
import { askSwitches } from './requests.ts';
import { changeSchema, switchesSchema } from './schemas.ts';

const head = { path: '/rooms/{name}/switches', allowsLimitedLogin: true, answer: switchesSchema } as const;

export const switchOperations: readonly Operation[] = [
  getOperation({ ...head, summary: 'Get what is switched off in a room (`farm room show`)' }, ({ api, name }) =>
    askSwitches(api.live.directory, { room: name }),
  ),
  postOperation(
    {
      ...head,
      summary: 'Switch the internet or printing in a room (`farm room internet`, `farm room printing`)',
      requestSchema: changeSchema.extend({ confirmed: confirmedSchema }),
    },
    async ({ confirmed, ...change }, call) => {
      const { directory } = call.api.live;
      const { room, blocks } = await askSwitches(directory, { room: call.name });
      refuseOtherLesson(call, { room, confirmed, setBy: blocks.find(({ what }) => what === change.what)?.by });
      return askSwitches(directory, { room, change: { ...change, by: call.login?.user ?? '' } });
    },
  ),
];
