// A room starts Firefox for the first time: every user replays a recording in an empty home, without its pauses.
import { withOverlaps } from '../../support/overlaps.ts';
import { readRecording } from '../recording.mjs';
import { secondsOf } from '../timing.mjs';
import { withUsers } from '../user.mjs';

async function replay(user, /** @type {any[]} */ calls) {
  const handles = [user.home];
  const send = async ({ operation, object, to, made, status, ...rest }) => {
    const fields = { ...rest, handle: handles[object], to: handles[to] };
    if (made === undefined) await user.send(operation, fields, status);
    else handles[made] = await user.open(operation, fields);
  };
  await withOverlaps(calls, send);
}

export const loginCalls = (sizes) =>
  readRecording(new URL(`../${sizes.recording}.txt`, import.meta.url)).slice(0, sizes.loginCalls);

export const replayAll = (users, calls) => Promise.all(users.map((user) => replay(user, calls)));

function logInAll({ server, sizes }) {
  const calls = loginCalls(sizes);
  return withUsers(server, sizes.nodes, async (users) => ({
    [`${sizes.nodes} users with ${calls.length} calls each, s`]: await secondsOf(() => replayAll(users, calls)),
  }));
}

export const logins = { run: logInAll };
export const slowLogins = { stallsDisk: true, run: (context) => context.disk.whileSlow(() => logInAll(context)) };
