// Tests downloads where disk reads or queueing take longer than the ACK timeout.
import { afterEach, expect, it, vi } from 'vitest';
import { systemClock } from '../../src/base/clock.ts';
import { negotiateDownload } from '../../src/tftp/negotiation.ts';
import { pacer } from '../../src/tftp/pacer.ts';
import { decode, encode } from '../../src/tftp/packet.ts';
import { Sender } from '../../src/tftp/sender.ts';
import type { Listener } from '../../src/tftp/transfer-socket.ts';

afterEach(() => {
  vi.useRealTimers();
});

it('a window still being read is sent in order despite an ACK timeout', async () => {
  vi.useFakeTimers();
  const sent: (number | string)[] = [];
  let listener: Listener | undefined;
  let found = () => {};
  const disk = new Promise<void>((resolve) => {
    found = resolve;
  });
  const size = 512 * 6;
  const sender = new Sender({
    settings: negotiateDownload([{ name: 'windowsize', value: '4' }], size, { blksize: 1468, windowsize: 64 }),
    file: { read: async (_, target) => disk.then(() => target.length), close: async () => {} },
    endpoint: {
      send: (datagram) => {
        const packet = decode(datagram);
        sent.push(packet.op === 'data' ? packet.block : packet.op);
      },
      listen: (given) => {
        listener = given;
      },
      close: async () => {},
    },
    pacer: pacer(),
    clock: systemClock,
  });
  await vi.advanceTimersByTimeAsync(1);
  listener?.datagram(encode({ op: 'ack', block: 0 }));
  await vi.advanceTimersByTimeAsync(30);
  found();
  await vi.advanceTimersByTimeAsync(1);
  expect(sent).toEqual(['oack', 1, 2, 3, 4]);
  sender.end({ kind: 'gone', reason: 'the test is over' });
  await sender.ended;
});
