import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { agentProtocol } from '../../src/cluster/protocol.ts';

it('farm-deputy has the protocol of the agent, which would otherwise call every process home', () => {
  const header = readFileSync(new URL('../../src/deputy/protocol.h', import.meta.url), 'utf8');
  expect(header).toContain(`#define PROTOCOL ${agentProtocol}\n`);
});
