// Tests parsing of tagged names and the ranking of versions.
import * as fc from 'fast-check';
import { describe, expect, it, test } from 'vitest';
import type { Ipv4, Mac } from '../../../src/base/addresses.ts';
import { BaseDirectory } from '../../../src/vfs/base.ts';
import { parseDirective, parseTaggedName, rankTag, type TagClient } from '../../../src/vfs/tags/tags.ts';

const client: TagClient = {
  address: '10.11.0.7' as Ipv4,
  host: 'n7',
  fqdn: 'n7.farm.lan',
  mac: '52:54:00:00:00:07' as Mac,
  groups: ['render', 'gpu'],
  user: { uid: 1000, gids: [100, 27, 4] },
};

describe('a tagged name', () => {
  test.each([
    ['hosts$$IP=10.11.0.7$$', 'hosts', 'ip'],
    ['hosts$$IP=10.11.0.0_24$$', 'hosts', 'network'],
    ['hosts$$HOST=foo.domain.tld$$', 'hosts', 'host'],
    ['hosts$$CLIENT$$', 'hosts', 'client'],
    ['a$$b$$CLIENT$$', 'a$$b', 'client'],
  ])('%s is %s for %s', (name, plain, kind) => {
    expect(parseTaggedName(name)).toMatchObject({ plain, tag: { kind } });
  });

  test.each([
    'hosts',
    'hosts$$',
    '$$CLIENT$$',
    'hosts$$$$',
    'hosts$$IP=10.11.0$$',
    'hosts$$CLIENT=1$$',
    'hosts$$HOST$$',
    'hosts$$COLOUR=red$$',
    '$$IP=10.0.0.1$$',
  ])('%s is an ordinary name', (name) => {
    expect(parseTaggedName(name)).toBeUndefined();
  });
});

test('a machine with several NICs gets the version for any of them', () => {
  const directory = new BaseDirectory([{ name: 'f$$MAC=52:54:00:00:00:08$$', id: 3, cookie: 3 }]);
  const both = { ...client, otherMacs: ['52:54:00:00:00:08' as Mac] };
  expect([both, client].map((each) => directory.resolve('f', each)?.id)).toEqual([3, undefined]);
  const { tag } = parseTaggedName('f$$MAC=52:54:00:00:00:08$$') ?? {};
  expect([both, client].map((each) => tag !== undefined && rankTag(tag, each) !== undefined)).toEqual([true, false]);
});

describe('among several versions, a client gets', () => {
  /** Names from best to worst: each must win over all below it. */
  const ranking = [
    'f$$UID=1000$$',
    'f$$GID=100$$',
    'f$$GID=4$$',
    'f$$GID=27$$',
    'f$$IP=10.11.0.7$$',
    'f$$MAC=52-54-00-00-00-07$$',
    'f$$IP=10.11.0.7_32$$',
    'f$$IP=10.11.0.4_30$$',
    'f$$IP=10.11.0.0_24$$',
    'f$$IP=10.0.0.0_8$$',
    'f$$IP=0.0.0.0_0$$',
    'f$$HOST=n7.farm.lan$$',
    'f$$HOST=N7$$',
    'f$$GROUP=render$$',
    'f$$GROUP=gpu$$',
    'f$$HOST=n?.farm.*$$',
    'f$$HOST=n?$$',
    'f$$HOST=n*$$',
    'f$$HOST=*$$',
    'f$$CLIENT$$',
    'f',
  ];

  function chosen(names: readonly string[]): string | undefined {
    return new BaseDirectory(names.map((name, index) => ({ name, id: index + 100, cookie: index + 100 }))).resolve(
      'f',
      client,
    )?.name;
  }

  for (const [index, best] of ranking.entries()) {
    it(`${best}, regardless of lower-ranked versions`, () => {
      expect(chosen(ranking.slice(index))).toBe(best);
      expect(chosen([...ranking.slice(index)].reverse())).toBe(best);
    });
  }

  it('a client does not get versions of another client', () => {
    expect(chosen(['f$$HOST=n8$$', 'f$$IP=10.11.0.70$$', 'f$$IP=10.12.0.0_16$$'])).toBeUndefined();
    expect(chosen(['f$$HOST=n8$$', 'f'])).toBe('f');
  });

  it('a client does not get a file whose name merely starts with the requested one (an unfs3 pitfall)', () => {
    expect(chosen(['foobar$$HOST=n7$$', 'f'])).toBe('f');
  });

  it('a client gets the plain file under name$$$$', () => {
    const directory = new BaseDirectory([
      { name: 'f', id: 3, cookie: 3 },
      { name: 'f$$CLIENT$$', id: 4, cookie: 4 },
    ]);
    expect(directory.resolve('f$$$$', client)?.id).toBe(3);
    expect(directory.resolve('f$$CLIENT$$$$$$', client)).toBeUndefined();
    expect(directory.resolve('f', client)?.id).toBe(4);
  });

  it('a client sees each plain name once in a listing', () => {
    const directory = new BaseDirectory(
      ['a', 'f', ...ranking.slice(0, 3), 'g$$HOST=n8$$', 'h$$CLIENT$$'].map((name, index) => ({
        name,
        id: index + 100,
        cookie: index + 100,
      })),
    );
    expect([...directory.visible(client, 0)].map(({ name }) => name).sort()).toEqual(['a', 'f', 'h']);
  });
});

it('splitting a tagged name agrees with a regular expression', async () => {
  const pattern = /^(.+)\$\$(UID|GID|IP|MAC|HOST|GROUP|CLIENT)(?:=([^$]+))?\$\$$/s;
  const piece = fc.constantFrom(
    '$',
    '$$',
    '=',
    'a',
    '/',
    '\n',
    'HOST',
    'HOST=',
    'GROUP=',
    'CLIENT',
    'CLIENT=',
    'IP=10.0.0.7',
    'UID=7',
    'ALWAYS=IP',
    'CREATE=CLIENT',
    'X=y',
  );
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 7 }), (pieces) => {
      const name = `${pieces.join('')}$$`;
      const [, plain, key, value] = pattern.exec(name) ?? [];
      const tagged = parseTaggedName(name);
      if (plain === undefined || (value === undefined) !== (key === 'CLIENT')) expect(tagged).toBeUndefined();
      if (key === 'HOST' && value !== undefined)
        expect(tagged).toEqual({ plain, tag: { kind: 'host', name: value.toLowerCase() } });
      if (key === 'GROUP' && value !== undefined)
        expect(tagged).toEqual({ plain, tag: { kind: 'group', group: value } });
      if (tagged !== undefined) expect(tagged.plain).toBe(plain);
      expect(parseDirective(name)?.plain).toBe(/^(.*)\$\$(ALWAYS|CREATE)=(IP|CLIENT)\$\$$/s.exec(name)?.[1]);
    }),
    { numRuns: 500 },
  );
});
