// Reads the DHCP datagrams in test/golden/dhcp, from captures and hex files. A hex file has these lines:
// - `# ...`: where the data comes from
// - `== DISCOVER, 67`: a datagram's label and destination port
// - `0101060000123456...`: its bytes
import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { ipv4Any, ipv4Broadcast } from '../../src/base/addresses.ts';
import { type CapturedDatagram, readPcap } from './pcap.ts';

export type GoldenDatagram = CapturedDatagram;

/** Relative to the working directory, because a bundled fuzzer is not next to its source. */
export const goldenFolder = `${resolve('test/golden/dhcp')}/`;
export const goldenNames: readonly string[] = readdirSync(goldenFolder).filter((name) => /\.(pcap|hex)$/.test(name));

const ports = new Set([67, 68, 4011]);

export function readGolden(name: string): readonly GoldenDatagram[] {
  if (name.endsWith('.hex')) return readHex(readFileSync(goldenFolder + name, 'utf8'));
  return readPcap(goldenFolder + name).filter(({ fromPort, toPort }) => ports.has(fromPort) && ports.has(toPort));
}

function readHex(text: string): readonly GoldenDatagram[] {
  const blocks = text
    .replaceAll(/^#.*$/gm, '')
    .split(/^== .*, /m)
    .slice(1);
  return blocks.map((block, index) => {
    const [port = '', ...lines] = block.split('\n');
    return {
      frame: index + 1,
      from: ipv4Any,
      to: ipv4Broadcast,
      fromPort: 68,
      toPort: Number(port),
      payload: Buffer.from(lines.join(''), 'hex'),
    };
  });
}

/** Returns the payloads of all golden datagrams. */
export function goldenPayloads(): readonly Buffer[] {
  return goldenNames.flatMap((name) => readGolden(name).map(({ payload }) => payload));
}
