// Tests output formatting shared by several commands.
import { describe, expect, it } from 'vitest';
import { table } from '../../src/cli/text.ts';

describe('a table', () => {
  it('has columns as wide as their widest cell', () => {
    expect(
      table([
        ['NAME', 'ID'],
        ['n1', '1'],
        ['long-name', '10'],
      ]),
    ).toBe('NAME       ID\nn1         1\nlong-name  10\n');
  });

  it('counts two columns for a Chinese character, and none for a combining accent', () => {
    const rows = [
      ['王小明', '1'],
      ['Zoe\u0308', '2'],
      ['Ann', '3'],
    ];
    expect(table(rows)).toBe('王小明  1\nZoe\u0308     2\nAnn     3\n');
  });

  it('may have more rows than the function argument limit', () => {
    const rows = Array.from({ length: 200_000 }, (_, row) => [String(row), 'x']);
    expect(table(rows).split('\n')).toHaveLength(200_001);
  });
});
