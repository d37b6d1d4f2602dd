// Eight clients read and write a large file each, in the largest calls that the server and Linux allow.
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { attributes, call, nfs } from '../../nfs/calls.mjs';
import { openPipeline, script } from '../../nfs/pipeline.mjs';
import { cpuSeconds } from '../../nfs/usage.mjs';
import { args, contents, procedures, UNCHECKED, UNSTABLE } from '../calls.mjs';
import { playChecked } from '../root.mjs';
import { secondsOf } from '../timing.mjs';
import { withUsers } from '../user.mjs';

const clients = 8;
/** Each client keeps this much in flight, whatever the size of its calls. */
const windowBytes = 4 * 2 ** 20;
/** Node.js compiles a function after thousands of calls, whatever their size. These take the paths of the largest. */
const warmCallBytes = 128 * 1024;

/** Encodes the calls for a whole file beforehand, and returns the function that sends them. */
async function prepare(user, operation, handle, fileBytes, bytes) {
  const calls = [];
  for (let offset = 0; offset < fileBytes; offset += bytes)
    calls.push(
      call(nfs, procedures[operation], args[operation]({ handle, offset, bytes, stable: UNSTABLE }), user.uid),
    );
  const pipeline = await openPipeline(user.where, script(calls), windowBytes / bytes);
  const count = calls.length;
  return () => playChecked(pipeline, { calls: count }).finally(pipeline.close);
}

async function reader(user, fileBytes, name = 'large', callBytes = user.readBytes) {
  const handle = await user.open('lookup', { handle: user.home, name });
  const transfer = await prepare(user, 'read', handle, fileBytes, callBytes);
  return async () => {
    // A pipeline ends at the header of its last reply.
    const { bytes } = await transfer();
    if (bytes < fileBytes - callBytes) throw new Error(`only ${bytes} of ${fileBytes} bytes were read`);
  };
}

async function writer(user, fileBytes, name = 'copy', callBytes = user.writeBytes) {
  const handle = await user.open('create', { handle: user.home, name, how: UNCHECKED, mode: 0o644 });
  const transfer = await prepare(user, 'write', handle, fileBytes, callBytes);
  return async () => {
    await transfer();
    await user.send('commit', { handle });
    const { size } = attributes(await user.send('getattr', { handle }), 4);
    if (size !== fileBytes) throw new Error(`only ${size} of ${fileBytes} bytes were written`);
  };
}

/** Reads and writes another file, so that the large one stays cold. */
async function warmUp(user, seconds) {
  for (const end = performance.now() + seconds * 1000; performance.now() < end;) {
    for (const role of [writer, reader, reader]) await (await role(user, windowBytes, 'warm', warmCallBytes))();
  }
}

export const large = {
  fill(home, number, { largeBytes }) {
    if (number > clients) return;
    for (let bytes = 0; bytes < largeBytes; bytes += contents.length) appendFileSync(join(home, 'large'), contents);
  },
  run: ({ server, sizes: { largeBytes, warmSeconds } }) =>
    withUsers(server, clients, async (users) => {
      await Promise.all(users.map((user) => warmUp(user, warmSeconds)));
      const megabytes = (clients * largeBytes) / 1e6;
      const measure = async (title, role) => {
        const transfers = await Promise.all(users.map((user) => role(user, largeBytes)));
        const cpuBefore = cpuSeconds(server.pid);
        const seconds = await secondsOf(() => Promise.all(transfers.map((start) => start())));
        return {
          [`${title}, MB/s`]: megabytes / seconds,
          [`${title}, server's CPU ms/GB`]: ((cpuSeconds(server.pid) - cpuBefore) * 1e6) / megabytes,
        };
      };
      return {
        ...(await measure('read cold', reader)),
        ...(await measure('read cached', reader)),
        ...(await measure('written and committed', writer)),
      };
    }),
};
