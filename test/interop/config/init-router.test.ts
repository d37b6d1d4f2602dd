// Runs farm init on a server whose only NIC is in a router's network, at a terminal and as a script.
import { expect, it } from 'vitest';
import { besideRouter } from '../support/beside-router.ts';

const question = 'Leave the addresses to it, and only boot the PCs (proxy DHCP)? [y/N]';
const started = 'started, now and at every boot';
const defaultRoute = 'ip route add default via 192.168.1.1';
const leased = `ip address change 192.168.1.2/24 dev eth0 valid_lft 600 preferred_lft 600; ${defaultRoute}`;
const quickRouter = 'router $POOL --no-ping';

it.concurrent('offers proxy DHCP beside a router that pings first, and then the service', async () => {
  const screen = await besideRouter(`router $POOL; ${leased}; terminal farm init; cat farm.yaml`, 'y', 'n', 'y', 'n');
  expect(screen).toMatch(/^The DHCP server 192\.168\.1\.1 .*\nLeave the addresses/m);
  expect(screen).toContain(question);
  expect(screen).toContain('192.168.1.2 on eth0 is a DHCP lease');
  expect(screen).toMatch(/^The farm is sealed/m);
  expect(screen).toContain(started);
  expect(screen).toContain('\n    dhcp: proxy\n');
  expect(screen).not.toContain('internet');
});

it.concurrent('starts no second DHCP server if the answer is no, and asks again when it is repeated', async () => {
  const twice = 'terminal farm init; echo again; terminal farm init; echo again; terminal farm init';
  const [declined, resumed, repeated] = (
    await besideRouter(
      `${quickRouter}; ${twice}`,
      ...['n', 'n', 'n'],
      ...['y', 'y', 'n', 'n', 'n'],
      ...['y', 'n', 'n', 'n'],
    )
  ).split(/^again$/m);
  expect(declined).not.toContain('Start the server');
  expect(resumed).toContain(question);
  expect(resumed).toContain('Start the server');
  expect(repeated).not.toContain('looking for');
  expect(repeated).toContain('Start the server');
});

it.concurrent('starts no server if the router is silent, until it is repeated with --dhcp', async () => {
  const script = `${defaultRoute}; terminal farm init; echo again; terminal farm init --dhcp proxy; cat farm.yaml`;
  const [screen, resumed] = (await besideRouter(script, 'n', 'n', 'y', 'n', 'y', 'n')).split(/^again$/m);
  expect(resumed).toContain(started);
  expect(resumed).toContain('\n    dhcp: proxy\n');
  expect(screen).toMatch(/^No DHCP server answered, but .*`dhcp: proxy`/m);
  expect(screen).not.toContain('Start the server');
});

it.concurrent('asks which of two NICs with routers leads to the PCs, and drops --internet for proxy DHCP', async () => {
  const second =
    'ip link add eth1 up type bridge; ip address add 10.0.0.2/24 dev eth1; ip route add default via 10.0.0.1 metric 9';
  const script = `${quickRouter} --dhcp-boot=old.0; ${defaultRoute}; ${second}; terminal farm init --internet; cat farm.yaml`;
  const screen = await besideRouter(script, 'eth0', 'y', 'n', 'n', 'n');
  expect(screen).toContain('`internet` is left out');
  expect(screen).toMatch(/^warning: a PC is sent by 192\.168\.1\.1 to the boot file old\.0/m);
  expect(screen).not.toContain('internet: true');
});

const spare = `${quickRouter}; ${defaultRoute}; ip link add eth1 type bridge`;
const whichNetwork = "Are the PCs in the router's network on eth0, rather than on eth1? [y/N]";

it.concurrent('offers proxy DHCP on a server whose second NIC is unused', async () => {
  const screen = await besideRouter(`${spare}; terminal farm init; cat farm.yaml`, 'y', 'y', 'n', 'n', 'n');
  expect(screen).toContain(whichNetwork);
  expect(screen).toMatch(/^ {4}interface: eth0\n.*^ {4}dhcp: proxy$/ms);
});

it.concurrent.each([
  ['Enter is pressed', '', '', ['', '', '', '', '']],
  ['it has an address', 'ip address add 10.11.0.1/24 dev eth1;', '', ['', '', '', '']],
  ['--dhcp full is given', '', '--dhcp full', ['', '', '', '']],
])('keeps the second NIC if %s', async (_, change, options, answers) => {
  const screen = await besideRouter(`${spare}; ${change} terminal farm init ${options}; cat farm.yaml`, ...answers);
  expect(screen).toContain('\n    interface: eth1\n');
});

it.concurrent.each([
  ['</dev/null', false],
  ['--yes', false],
  ['--yes --dhcp proxy', true],
])('sends no probe with %s', async (options, isChosen) => {
  const screen = await besideRouter(`${quickRouter}; ${leased}; terminal 'farm init ${options}'; cat /run/dnsmasq.log`);
  expect(screen).toContain('DHCP, IP range');
  expect(screen).not.toContain('DHCPDISCOVER');
  expect(screen).toContain('is a DHCP lease');
  expect(screen.includes('--dhcp proxy')).toBe(!isChosen);
  expect(screen.includes(started)).toBe(isChosen);
});
