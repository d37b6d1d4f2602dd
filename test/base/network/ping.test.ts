// Tests address probes: ARP encoding, and timing with a virtual clock.
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { ipv4, mac } from '../../../src/base/addresses.ts';
import { arpProbe, arpSender } from '../../../src/base/network/arp.ts';
import { PendingProbes, type ProbeVerdict } from '../../../src/base/network/probe.ts';

describe('ARP', () => {
  it('broadcasts probes without a sender IP address (RFC 5227 2.1.1)', () => {
    expect(arpProbe(mac('02:00:0a:0b:00:01'), ipv4('10.11.0.7')).toString('hex')).toBe(
      'ffffffffffff02000a0b00010806' + '0001080006040001' + '02000a0b0001' + '00000000' + '000000000000' + '0a0b0007',
    );
  });

  // Linux 6.1's reply to this probe over veth, followed by Ethernet padding.
  const reply = Buffer.from(
    `02000a0b0001525400fa00010806${'0001080006040002'}525400fa00010a0b000702000a0b000100000000${'00'.repeat(18)}`,
    'hex',
  );

  it('returns the sender of a reply', () => {
    expect(arpSender(reply)).toEqual({ address: '10.11.0.7', mac: '52:54:00:fa:00:01' });
  });

  it('ignores short frames, requests and other hardware types', () => {
    for (let length = 0; length < 42; length++) expect(arpSender(reply.subarray(0, length))).toBeUndefined();
    for (const at of [14, 15, 16, 17, 18, 19, 20, 21]) {
      const changed = Buffer.from(reply);
      changed[at] = (changed[at] ?? 0) ^ 0x10;
      expect(arpSender(changed)).toBeUndefined();
    }
  });
});

describe('a probe', () => {
  beforeEach(() => {
    vi.useFakeTimers();
  });
  afterEach(() => {
    vi.useRealTimers();
  });
  const address = ipv4('10.11.0.7');

  /** Probes one address, recording each datagram in `sent`. */
  function asked(send: () => boolean = () => true): {
    readonly askings: PendingProbes;
    readonly sent: string[];
    readonly verdicts: ProbeVerdict[];
  } {
    const sent: string[] = [];
    const verdicts: ProbeVerdict[] = [];
    const askings = new PendingProbes((to) => {
      sent.push(to);
      return send();
    });
    void askings.probe(address).then((verdict) => verdicts.push(verdict));
    return { askings, sent, verdicts };
  }

  it('is sent twice and times out after half a second', async () => {
    const { sent, verdicts } = asked();
    await vi.advanceTimersByTimeAsync(249);
    expect(sent).toHaveLength(1);
    await vi.advanceTimersByTimeAsync(250);
    expect([sent.length, verdicts.length]).toEqual([2, 0]);
    await vi.advanceTimersByTimeAsync(1);
    expect(verdicts).toEqual([{ kind: 'silent' }]);
  });

  it('delivers a reply to all callers', async () => {
    const { askings, sent, verdicts } = asked();
    const second = askings.probe(address);
    askings.settle(ipv4('10.11.0.8'), { kind: 'answered' });
    askings.settle(address, { kind: 'answered' });
    await vi.advanceTimersByTimeAsync(1000);
    expect([sent.length, verdicts, await second]).toEqual([1, [{ kind: 'answered' }], { kind: 'answered' }]);
  });

  it('is inconclusive if sending or resending fails, or the socket closes', async () => {
    const never = asked(() => false);
    let isFirst = true;
    const once = asked(() => {
      const wasFirst = isFirst;
      isFirst = false;
      return wasFirst;
    });
    const shut = asked();
    shut.askings.abandon();
    await vi.advanceTimersByTimeAsync(250);
    for (const { verdicts } of [never, once, shut]) expect(verdicts).toEqual([{ kind: 'unknown' }]);
    expect(vi.getTimerCount()).toBe(0);
  });
});
