// Keeps several calls in flight on one connection with little client overhead. Calls are prebuilt except for the xid,
// and sent in batches. Replies share one buffer, and only their first 28 bytes are examined.
import { NOENT, OK, open } from './calls.mjs';

/** The record mark is followed by 28 bytes: xid, type, reply_stat, verifier, accept_stat and NFS status. */
const markBytes = 4;
const headBytes = 28;
const lastFragment = 0x8000_0000;
const receiveBytes = 256 * 1024;

/** The latency histogram has 1 µs buckets up to 200 ms, and an overflow bucket. */
const microseconds = 200_000;

/** Creates the counters shared by all connections of a run. */
export function newTally() {
  const latencies = new Uint32Array(microseconds + 1);
  return {
    operations: 0,
    bytes: 0,
    failed: 0,
    firstFailure: /** @type {string | undefined} */ (undefined),
    latencies,
    maxWait: 0,
  };
}

/** Returns the latency at the given quantile, in microseconds. */
export function percentile({ latencies, operations, maxWait }, share) {
  let left = Math.ceil(operations * share);
  for (let time = 0; time < latencies.length; time += 1) {
    left -= latencies[time] ?? 0;
    if (left <= 0) return time < microseconds ? time : maxWait;
  }
  return maxWait;
}

/** Concatenates a connection's calls into one buffer, which is sent in a loop. */
export function script(calls) {
  const starts = new Uint32Array(calls.length + 1);
  let at = 0;
  calls.forEach((bytes, index) => {
    starts[index] = at;
    at += bytes.length;
  });
  starts[calls.length] = at;
  return { bytes: Buffer.concat(calls), starts, count: calls.length };
}

/**
 * Opens a connection and returns `play({ tally, until, calls })`, which resolves after `calls` replies, or once
 * `until()` is true and pending calls have finished.
 */
export async function openPipeline(where, { bytes, starts, count }, depth) {
  if (depth > count) throw new Error(`${count} calls are too few for ${depth} at once`);
  const sentAt = new Float64Array(count);
  const head = Buffer.alloc(markBytes + headBytes);
  let tally = newTally();
  let until = () => true;
  let most = 0;
  let sent = 0;
  let answered = 0;
  /** @type {(value?: unknown) => void} */
  let finished = () => {};
  /** @type {(error: unknown) => void} */
  let broken = () => {};
  // The state of the record that is being read:
  let headHas = 0;
  let left = 0;
  let inside = false;

  const socket = await open({ ...where, onread: { buffer: Buffer.alloc(receiveBytes), callback: receive } });
  socket.on('error', (error) => broken(error));
  socket.on('close', () => broken(new Error('the server closed the connection')));

  function send(number) {
    const now = performance.now();
    socket.cork();
    while (number > 0) {
      const from = sent % count;
      const batch = Math.min(number, count - from);
      for (let index = from; index < from + batch; index += 1) {
        bytes.writeUInt32BE((sent + index - from) >>> 0, starts[index] + markBytes);
        sentAt[index] = now;
      }
      socket.write(bytes.subarray(starts[from], starts[from + batch]));
      sent += batch;
      number -= batch;
    }
    socket.uncork();
  }

  function take(now, xid, refused, status) {
    const latency = (now - Number(sentAt[xid % count])) * 1000;
    const slot = Math.min(Math.round(latency), microseconds);
    tally.latencies[slot] = Number(tally.latencies[slot]) + 1;
    if (latency > tally.maxWait) tally.maxWait = Math.round(latency);
    tally.operations += 1;
    if (!refused && (status === OK || status === NOENT)) return;
    tally.failed += 1;
    tally.firstFailure ??= refused ? 'refused by RPC' : `status ${status}`;
  }

  /** Starts a record whose mark and header are in `source` at `from`; returns their length. */
  function begin(now, source, from) {
    const mark = source.readUInt32BE(from);
    const bodyBytes = mark & 0x7fff_ffff;
    const headLength = Math.min(headBytes, bodyBytes);
    inside = mark < lastFragment;
    left = bodyBytes - headLength;
    const refused = source.readUInt32BE(from + 12) !== 0 || source.readUInt32BE(from + 24) !== 0;
    take(now, source.readUInt32BE(from + 4), refused, headLength === headBytes ? source.readUInt32BE(from + 28) : OK);
    return markBytes + headLength;
  }

  /** Consumes one byte of a split header or of the next fragment's mark. */
  function collect(now, byte) {
    head[headHas] = byte;
    headHas += 1;
    if (headHas < markBytes) return;
    const mark = head.readUInt32BE(0);
    const bodyBytes = mark & 0x7fff_ffff;
    if (inside) {
      inside = mark < lastFragment;
      left = bodyBytes;
      headHas = 0;
    } else if (headHas === markBytes + Math.min(headBytes, bodyBytes)) {
      begin(now, head, 0);
      headHas = 0;
    }
  }

  function receive(length, chunk) {
    const now = performance.now();
    const before = tally.operations;
    tally.bytes += length;
    for (let at = 0; at < length;) {
      if (left > 0) {
        const skipped = Math.min(left, length - at);
        left -= skipped;
        at += skipped;
      } else if (headHas > 0 || inside || length - at < markBytes + headBytes) {
        collect(now, chunk[at]);
        at += 1;
      } else at += begin(now, chunk, at);
    }
    const replies = tally.operations - before;
    answered += replies;
    if (replies > 0 && !until()) {
      const more = Math.min(replies, most - sent);
      if (more > 0) send(more);
    }
    if (answered === sent) finished();
    return true;
  }

  return {
    play: (to) =>
      new Promise((resolve, reject) => {
        ({ tally, until } = to);
        most = to.calls === undefined ? Number.POSITIVE_INFINITY : sent + to.calls;
        finished = resolve;
        broken = reject;
        send(Math.min(depth, most - sent));
      }),
    close: () => {
      broken = () => {};
      socket.resetAndDestroy();
    },
  };
}
