import { describe, expect, it } from 'vitest';
import { reportWords } from '../../scripts/report-words.ts';
import { knownNames } from '../../src/report/known-names.ts';
import { TextFilter } from '../../src/report/text-filter.ts';

const names = knownNames(
  {
    nodes: new Map([
      ['n1', 1],
      ['annas-pc', 7],
    ]),
    profiles: ['default', '7a'],
    networks: ['main'],
    images: ['debian-13', 'smith'],
    imageVersions: ['8566d9281868'],
    accounts: ['port', 'farm'],
    fullNames: ['Ida Bond'],
  },
  new Set(reportWords()),
);
const filter = new TextFilter(names, '/home/teacher/lab');

describe('free text', () => {
  it.each([
    'run ip addr add 10.11.0.1/24 dev enp3s0f1, and make it persistent',
    'n[1-4]: the farm will not boot from 52:54:00:12:34:56',
    'http://10.11.0.1:8080/images/debian-13/8566d9281868/kernel',
    'mounted: 10.11.0.1:/debian-13/8566d9281868',
    'acpi PNP0A03:00: fail to add MMCONFIG information',
    'the boot file boot\\x64\\wdsnbp.com',
    'reason=ACCES',
    'the network card 10ec:8127 has no driver',
    'Direct firmware load for bnx2/bnx2-mips-09-6.2.1b.fw failed with error -2',
    'WARNING: CPU: 0 PID: 1 at drivers/net/ethernet/realtek/r8169_main.c:42 rtl_open+0x1a/0x40',
    'ACPI Error: Aborting method \\_SB.PCI0._OSC due to previous error (AE_NOT_FOUND)',
  ])('keeps %s', (text) => {
    expect(filter.text(text)).toBe(text);
  });

  it.each([
    ['jsmith (John Smith) has no home', '*** (***) has no home'],
    ['will has no home, nor has Mark Page', '*** has no home, nor has ***'],
    ['Zoë and 李明 of 7b', '*** and *** of ***'],
    ['port and Bond are users', '*** and *** are users'],
    ['cannot read /home/test/notes', 'cannot read /home/***'],
    ['cannot read /srv/olga/notes', 'cannot read /srv/***'],
    ['/home/teacher/lab/farm.yaml:3:1: error', 'FARM/farm.yaml:3:1: error'],
    ['https://root:disk@10.0.0.1/boot?key=1', 'https://10.0.0.1/boot'],
    ['net:https://root:disk@10.0.0.1/boot root:disk@10.0.0.1', 'net:https://10.0.0.1/boot 10.0.0.1'],
    ['password: expected text, not 12345', 'password: expected text, not ***'],
    [
      'farm.yaml:4:7: nodes.n1.ip: no address farm.yaml:9:2: power.ipmi.password 12345: there is no such key',
      'farm.yaml:4:7: nodes.n1.ip: no address farm.yaml:9:2: ***: there is no such key',
    ],
    ['*12345 is not defined: there is no &12345 before it', '*** is not defined: there is no *** before it'],
    ['ipmi://root:12345', 'ipmi://root'],
    ['password=1234 SerialNumber: 12345 wifipin=1234', 'password=***: ***'],
    ['2014-03-09 123456789 $6$abc$def', '***'],
    ['failed: home-olga.mount, systemd-networkd.service', 'failed: ***, systemd-networkd.service'],
    ['annas-pc has image smith and profile 7a', 'node#7 has image image#2 and profile profile#2'],
    ['/boot/annas-pc.ipxe', '/boot/node#7.ipxe'],
    ['disk \x1b[2J\nerror', 'disk *** error'],
  ])('filters %j', (text, filtered) => {
    expect(filter.text(text)).toBe(filtered);
  });
});

it("a manufacturer's text loses only known names and control characters", () => {
  expect(filter.label('OptiPlex 790 of Ida\x07')).toBe('OptiPlex 790 of ***?');
});
