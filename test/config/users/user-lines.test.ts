// Compares the fast path for one-line users with the YAML parser.
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { parseFarm } from '../../../src/config/config.ts';
import { takeUserLines, userLineValues } from '../../../src/config/users/user-lines.ts';

const head = 'name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n';

it('a line is read as the YAML parser reads it, or is left to it', async () => {
  const pieces = [...'aZé0179 .-_/#:,"[]{}\\', 'true', 'Null', '2031-08-01', '"x, y"', '[a, "b"]', ' }', ', b: '];
  const value = fc.array(fc.constantFrom(...pieces), { minLength: 1, maxLength: 3 }).map((parts) => parts.join(''));
  let taken = 0;
  const property = fc.property(value, fc.constantFrom('', ' # a }', ' # "'), (text, tail) => {
    const line = `  ann: { a: ${text} }${tail}`;
    const values = userLineValues(line);
    if (values === undefined) return;
    taken++;
    expect(values).toEqual(parse(line).ann);
  });
  await fc.assert(property, { seed: 1, numRuns: 5000 });
  expect(taken).toBeGreaterThan(500);
});

it.each(['\n', '\r\n'])('the other lines keep their offsets, with newline %j', (newline) => {
  const lines = ['users:', '  a: { uid: 1 }', '  b: { uid: 2 }', '  c:', '    uid: 3', '  d: { uid: 4 }', 'x: 1'];
  const text = lines.join(newline);
  const names: string[] = [];
  const rest = takeUserLines(text, ({ name }) => names.push(name));
  expect([names, parse(rest)]).toEqual([['a', 'b', 'd'], { users: { c: { uid: 3 } }, x: 1 }]);
  expect([rest.indexOf('c:'), rest.length]).toEqual([text.indexOf('c:'), text.length]);
});

it.each([
  ['a user twice', '  ann: { uid: 1001 }\n  ann: { uid: 1002 }', /farm.yaml:5/],
  ['a key twice', '  ann: { uid: 1001, uid: 1002 }', /farm.yaml:4/],
  ['a class without a group', '  ann: { uid: 1001, class: "5c" }', /farm.yaml:4.*no group in `groups` has `class: 5c`/],
])('%s is reported with its line', (_, users, message) => {
  expect(() => parseFarm(`${head}users:\n${users}\n`, '/farm')).toThrow(message);
});

it('thousands of users are not taken for one long line', () => {
  const password = `$6$salt$${'x'.repeat(390)}`;
  const users = Array.from({ length: 3000 }, (_, at) => `  u${at}: { uid: ${2000 + at}, password: "${password}" }\n`);
  expect(parseFarm(`${head}users:\n${users.join('')}`, '/farm').users).toHaveLength(3000);
});
