// Creates the home of a directory's user at her first login. The node cannot, because its root is squashed. In a sealed
// farm, it also runs SSSD, and tells nodes the directory's names.
import * as z from 'zod';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { Node } from '../../config/farm.ts';
import { findShared } from '../../config/shared.ts';
import type { FeatureServer, FeatureService, NodeCall, ServerContext } from '../../server/feature-server.ts';
import { isFromRoot, linesOf, refusal } from '../../server/passwords/node-passwords.ts';
import { homesPath } from '../../users/homes.ts';
import { runSssd } from './on-server/daemon.ts';
import { Directory } from './on-server/directory.ts';
import { lookupCall } from './on-server/lookup-call.ts';
import { runsOnServer } from './settings.ts';

const id = z
  .string()
  .regex(/^[1-9]\d*$/)
  .transform(Number)
  .pipe(z.number().max(2 ** 32 - 2));
const requestSchema = z.tuple([id, id, z.string()]);
/** The name is in latin1, so the bytes of other letters pass. */
const namePattern = /^[\w\x80-\xff][\w\x80-\xff.@ -]{0,254}$/;

export const server: FeatureServer = { open };

function open(context: ServerContext): FeatureService {
  const { live, options, log } = context;
  const directory = new Directory(context);
  const isOnServer = () => runsOnServer(live.published.farm);
  const lookUp = lookupCall(directory);
  return {
    nodeCalls: new Map<string, NodeCall>([
      ['/home', homeCall(context, directory)],
      ['/directory/lookup', (request, node) => (isOnServer() ? lookUp(request, node) : { kind: 'text', text: '' })],
    ]),
    async start() {
      if (options['sssd'] === false) return undefined;
      const closing = new AbortController();
      const ended = runSssd(live.directory, isOnServer, log, closing.signal);
      const close = () => {
        closing.abort();
        return ended;
      };
      return { name: 'sssd', sockets: [], close };
    },
  };
}

/**
 * Takes uid, gid and path. An open farm believes the node's root, who may act as any other user in /home anyway. A
 * sealed one takes only the uid, and asks the directory.
 */
function homeCall(context: ServerContext, directory: Directory): NodeCall {
  return async (request, node) => {
    const { farm } = context.live.published;
    if (!farm.sssd) return refusal(404, 'farm.yaml has no `sssd`');
    if (!isFromRoot(request)) return refusal(403, 'only root of a node asks for homes');
    const { data } = requestSchema.safeParse(linesOf(request));
    if (data === undefined) return refusal(400, 'POST a uid and a gid other than 0, and a path');
    const [uid, gid, home] = data;
    if (!runsOnServer(farm)) return makeHomeFor(context, { uid, gid, home }, node);
    return directory.answer(async (sssd) => {
      const user = await directory.user(sssd, uid);
      if (user === undefined) return refusal(403, `the directory has no user with uid ${uid}`);
      return makeHomeFor(context, { ...user, home: Buffer.from(user.home).toString('latin1') }, node);
    });
  };
}

async function makeHomeFor(
  { live, makeHome }: ServerContext,
  { uid, gid, home }: { readonly uid: number; readonly gid: number; readonly home: string },
  { profile }: Node,
): Promise<HttpResponse> {
  const { shared, within: name = '' } = findShared(profile.shared, home) ?? {};
  if (shared?.path !== homesPath || shared.access.readOnly || shared.access.squash === 'all' || !namePattern.test(name))
    return refusal(403, `the server creates only ${homesPath}/NAME, and only if users can write to its ${homesPath}`);
  const { users } = live.published.farm;
  if (users.some((user) => user.uid === uid || user.name === name || user.home === `${homesPath}/${name}`))
    return refusal(409, 'a user of farm.yaml has this name, uid or home');
  const failure = await makeHome({ user: { name, uid, gid }, shared: homesPath, within: name, profile });
  return failure === undefined ? { kind: 'text', text: 'made\n' } : refusal(500, failure);
}
