// A lender's gossip entry.
import { expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../src/base/bytes.ts';
import { entryBytes, type NodeFacts, readEntry, writeEntry } from '../../src/cluster/entry.ts';
import { readFacts } from '../../src/cluster/messages/server/facts.ts';
import { facts, measures } from './facts.ts';

const rates = { ...measures.rates, diskRead: 2 ** 20, diskWrite: 0 };
const lender = { ...facts, measures: { ...measures, rates, memory: { ...measures.memory, lent: 1234 * 2 ** 20 } } };

function encoded(of: NodeFacts): Buffer {
  const writer = new ByteWriter();
  writeEntry(writer, { id: 1, incarnation: 1, refutation: 0, beat: 1, age: 0, facts: of });
  return Buffer.from(writer.bytes());
}

it('reaches other nodes and the server', () => {
  expect(readEntry(new ByteReader(encoded(lender))).facts).toEqual(lender);
  expect(readFacts(JSON.parse(JSON.stringify(lender)))).toEqual(lender);
});

it('counts with its full length in a datagram', () => {
  expect(encoded(lender)).toHaveLength(entryBytes(lender));
});
