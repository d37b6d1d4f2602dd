// farm page: opens the page on this machine, and makes and takes back its logins.
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { userInfo } from 'node:os';
import { pipeline } from 'node:stream';
import { Command } from 'commander';
import { ipv4 } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { listen } from '../../boot/http/listen.ts';
import { loadFarm } from '../../farm/config/config.ts';
import { pageSocket } from '../../farm/config/directory.ts';
import { Tokens } from '../../page/tokens.ts';
import { farmDirectory, numberArgument } from '../options.ts';

const hour = 3_600_000;
const defaultHours = 12;

export function pageCommand(): Command {
  const open = new Command('open')
    .description('offer the page on a port of 127.0.0.1, also that of a lab, and print a link that logs in; runs until Ctrl-C')
    .option('--port <port>', 'the port; 0 takes a free one', numberArgument(0, 65_535), 8377)
    .action(({ port }: { port: number }, command: Command) => offer(farmDirectory(command), port));
  const token = new Command('token')
    .description('print a token that logs in: on the page, or as a bearer token of the API')
    .option('--hours <hours>', 'for how long it is valid', numberArgument(1, 87_600), defaultHours)
    .option('--json', 'for programs')
    .action(({ hours, json }: { hours: number; json?: boolean }, command: Command) => printToken(farmDirectory(command), hours, json === true));
  const revoke = new Command('revoke').description('take all tokens back, and end all logins').action((_options: unknown, command: Command) => {
    console.log(`tokens and logins that have ended now: ${new Tokens(farmDirectory(command)).removeAll(Date.now())}`);
  });
  return new Command('page').description('the room in a browser').addCommand(open).addCommand(token).addCommand(revoke);
}

function newToken(directory: string, until: number): string {
  return new Tokens(directory).make({ user: process.env['SUDO_USER'] ?? userInfo().username, until }, Date.now());
}

function printToken(directory: string, hours: number, json: boolean): void {
  const { networks, tls } = loadFarm(directory);
  const until = Date.now() + hours * hour;
  const token = newToken(directory, until);
  const links =
    tls === undefined ? [] : [...new Set(networks.map(({ server }) => `https://${server}${tls.port === 443 ? '' : `:${tls.port}`}/#token=${token}`))];
  if (json) {
    console.log(JSON.stringify({ token, until, links }, undefined, 2));
    return;
  }
  console.log(token);
  const ways = links.length > 0 ? links : ['other machines can log in once farm.yaml has `tls: {}`; on this one: farm page open'];
  process.stderr.write(ways.map((way) => `${way}\n`).join(''));
}

/** Passes the connections to a port of 127.0.0.1 on to the server's socket for the page, which is also there if the server runs in a lab. */
async function offer(directory: string, port: number): Promise<void> {
  const path = pageSocket(directory);
  const probe = connect(path);
  await once(probe, 'connect').catch((error: unknown) => {
    throw new FarmError(
      'serve.absent',
      `no farm serve with HTTP answers at ${path}`,
      'start it, as the user that runs this command: farm serve, or farm lab up',
      error,
    );
  });
  probe.destroy();
  // An error ends both connections, and the browser tells of it.
  const server = createServer({ allowHalfOpen: true }, (browser: Socket) => pipeline(browser, connect({ path, allowHalfOpen: true }), browser, () => {}));
  const place = { address: ipv4('127.0.0.1'), port };
  await listen(server, place);
  const bound = server.address() as AddressInfo;
  console.log(`http://${place.address}:${bound.port}/#token=${newToken(directory, Date.now() + defaultHours * hour)}`);
  process.stderr.write('Open this link in a browser. Ctrl-C closes the port.\n');
}
