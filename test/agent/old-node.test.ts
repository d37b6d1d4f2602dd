// The nodes' programs must run on Node.js 18. The build translates newer syntax, but not newer methods, and
// src/agent/tsconfig.json lets those of ES2023 pass, since Node.js 18 has some of them.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { top } from '../support/farm-under-test.ts';

const laterMethods = /.{0,60}\.(?:toSorted|toReversed|toSpliced|with)\(/g;

it.each(['farm-agent.mjs', 'farm-tools.mjs', 'farm-files.cjs'])(
  '%s calls no method of arrays that Node.js 18 lacks',
  (name) => {
    expect(readFileSync(join(top, 'dist/agent', name), 'utf8').match(laterMethods)).toBeNull();
  },
);
