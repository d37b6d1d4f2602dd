// Tests parsing of the MAC address notations used by ROMs, switches, operating systems and labels.
import { describe, expect, it } from 'vitest';
import { parseMac } from '../../src/base/addresses.ts';

describe('a MAC address', () => {
  it.each([
    ['52:54:00:aa:00:01', 'Linux'],
    ['52-54-00-AA-00-01', 'Windows'],
    ['52 54 00 AA 00 01', 'a PXE ROM'],
    ['5254.00aa.0001', 'a Cisco switch'],
    ['5254-00aa-0001', 'a Huawei switch'],
    ['525400-aa0001', 'an HP switch'],
    ['5254:00aa:0001', 'a 3Com switch'],
    ['52.54.00.aa.00.01', 'a Juniper list'],
    ['525400AA0001', 'a label'],
    ['52:54:0:aa:0:1', 'Solaris'],
    ['01-52-54-00-aa-00-01', 'PXELINUX'],
    [' 52:54:00:aa:00:01\t', 'a spreadsheet'],
  ])('%s is parsed (notation of %s)', (text) => {
    expect(parseMac(text)).toBe('52:54:00:aa:00:01');
  });

  it.each([
    '',
    '52:54:00:aa:00',
    '52:54:00:aa:00:01:02',
    '52:54:00:aa:00:0g',
    '5254.00aa.001',
    '525400-aa001',
    '10.0.2.1',
    '525.400.aa0.001',
    '5254  00aa',
  ])('%j is invalid', (text) => {
    expect(parseMac(text)).toBeUndefined();
  });
});
