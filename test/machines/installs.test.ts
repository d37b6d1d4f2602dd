// Tests the three ways to install farm outside a checkout, on a fresh Debian 13 and on this machine, and the service.
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeAll, describe, expect, test } from 'vitest';
import { registryCertificates } from '../support/certificates.ts';
import { documentedCommands } from '../support/documented.ts';
import { top } from '../support/farm-under-test.ts';
import { type FreshServer, startFreshServer } from '../support/fresh-debian.ts';
import { describeInLongForm, itInLongForm } from '../support/long-form.ts';
import { serviceWorks } from './installs/service.ts';

const scratch = join(top, '.farm', 'installs-test');
const packages = join(scratch, 'packages');
const npm = 'npm install --global --prefer-offline --no-audit --no-fund --silent';
const apt = 'DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends';
const ways = {
  'the Debian package': `${apt} ./packages/farm_*.deb > apt.log`,
  'the tarball': `${npm} ./packages/farm-*.tgz`,
  'a git URL': `${npm} --allow-git=all "git+file://$PWD/packages/farm.git"`,
};

/** Starts the server and one PC, with the image `minimal` that the first of these tests builds. */
const startLab = /* sh */ `set -e
farm init room --image minimal --interface eth1 --address 10.11.0.1/24 > init.log
if [ -d packages/minimal ]; then cp -a packages/minimal room/images/; else farm -C room image build minimal >&2; fi
cd room
farm lab up 1 --memory 256 --accel tcg > ../lab.log
trap 'farm lab down > ../lab.log' EXIT`;
const boot = /* sh */ `for _ in $(seq 200); do farm status | grep -q '^n1 .* up ' && break; sleep 2; done
farm status | grep -e '^n1 ' -e '^Sealed'`;
const isUp = /^n1 .* up .*busybox, Linux 6\./;
const isServing = /^farm serve: ready/m;

let server: FreshServer | undefined;

beforeAll(() => {
  rmSync(scratch, { recursive: true, force: true });
  mkdirSync(packages, { recursive: true });
  // Packing rebuilds the program, so use a copy to protect other tests.
  const sources = join(scratch, 'sources');
  const prepare = /* sh */ `set -e
mkdir "$0" && git ls-files -z | xargs -0 cp --parents -t "$0" && cd "$0"
git init -q && git add -A && git -c user.name=test -c user.email=test@example.org commit -qm farm && git clone -q --bare . "$1/farm.git"
ln -s "$2/node_modules" . && node scripts/package-deb.mjs --without-node --out "$1" && npm pack --ignore-scripts --silent --pack-destination "$1"`;
  execFileSync('sh', ['-c', prepare, sources, packages, top], { cwd: top, stdio: 'pipe' });
  rmSync(sources, { recursive: true });
});
afterEach(async () => {
  await server?.end();
  server = undefined;
});

async function freshWithPackages(options?: { readonly systemd: boolean }): Promise<FreshServer> {
  server = await startFreshServer(options);
  execFileSync('cp', ['-al', packages, server.srv]);
  return server;
}

/** Returns a command that installs what docs/getting-started/installation.md names or assumes for a clone. */
function installTools(): string {
  const page = documentedCommands(readFileSync(join(top, 'docs/getting-started/installation.md'), 'utf8'));
  const named = page.flatMap(({ command }) => /^apt-get install (\w.*)/.exec(command)?.[1] ?? []);
  return `apt-get update -qq && ${apt} git ${named.join(' ')} > apt.log`;
}

async function bootsOnFreshDebian(install: string): Promise<void> {
  const { run, srv } = await freshWithPackages();
  const status = await run(`${install}\n${startLab}\n${boot}`);
  expect(status).toMatch(isUp);
  expect(status).toContain('Sealed. No TPM: n1.');
  execFileSync('cp', ['-an', join(srv, 'room/images/minimal'), packages]);
}

describe('on a fresh Debian 13, a sealed PC boots after installing', { timeout: 900_000 }, () => {
  test('the Debian package', () => bootsOnFreshDebian(ways['the Debian package']));
  itInLongForm('the tarball', () => bootsOnFreshDebian(`${installTools()}\n${ways['the tarball']}`));
});

itInLongForm('on a fresh Debian 13, a git URL leads to a running server', async () => {
  const { run } = await freshWithPackages();
  expect(await run(`${installTools()}\n${ways['a git URL']}\n${startLab}\nfarm lab status`)).toMatch(isServing);
});

async function servesOnThisMachine(way: keyof typeof ways): Promise<void> {
  const cwd = join(scratch, way.replaceAll(' ', '-'));
  mkdirSync(cwd);
  execFileSync('cp', ['-al', packages, cwd]);
  const env = {
    ...process.env,
    ...registryCertificates,
    npm_config_prefix: cwd,
    PATH: `${cwd}/bin:${process.env['PATH']}`,
  };
  const { stdout } = await promisify(execFile)(
    'sh',
    ['-ec', `${ways[way]}\n[ "$(command -v farm)" = "$PWD/bin/farm" ]\n${startLab}\nfarm lab status`],
    { cwd, env },
  );
  expect(stdout).toMatch(isServing);
}

describeInLongForm('on this machine, a server runs after installing', () => {
  test('the tarball', () => servesOnThisMachine('the tarball'));
  test('a git URL', () => servesOnThisMachine('a git URL'));
});

test('under systemd, farm init --yes configures the interface and starts a sealed server', async () => {
  const { run } = await freshWithPackages({ systemd: true });
  await run(`until [ -S /run/systemd/private ]; do sleep 0.1; done; dpkg -i packages/farm_*.deb; systemctl is-system-running --wait || true
    systemctl start systemd-networkd; ip link add eth1 type veth peer name pc; ip link set pc up`);
  expect(await run('farm init room --interface eth1 --yes')).toContain(
    'eth1 has 10.11.0.1/24; systemd-networkd keeps it in',
  );
  expect(await run('systemctl is-enabled farm; systemctl is-active farm; ss -Hltn sport = :2049')).toMatch(
    /^enabled\nactive\nLISTEN .* 198\.19\.0\.1:2049 /,
  );
});

itInLongForm('under systemd, the packages of a benchmark leave no new service enabled or running', async () => {
  // A server with systemd has no network, so another one downloads the packages.
  const online = await freshWithPackages();
  await online.run(`apt-get update -qq && ${apt} --download-only cron nginx-light openssh-server
    tar -cf apt.tar -C / var/cache/apt/archives var/lib/apt/lists`);
  execFileSync('cp', ['-r', join(online.srv, 'apt.tar'), join(top, 'scripts'), packages]);
  await online.end();
  const { run } = await freshWithPackages({ systemd: true });
  await run(`until [ -S /run/systemd/private ]; do sleep 0.1; done; systemctl is-system-running --wait || true
    tar -xf packages/apt.tar -C / && ${apt} cron > apt.log
    node -e 'require("./packages/scripts/ready.mjs").debianPackages(["cron", "nginx-light", "openssh-server"])'`);
  const units = 'cron nginx ssh ssh.socket';
  expect(await run(`{ systemctl is-enabled ${units} || true; systemctl is-active ${units}; } | xargs`)).toContain(
    'enabled disabled disabled disabled active inactive inactive inactive',
  );
});

describe('under systemd', () =>
  serviceWorks(async () => {
    const shared = await startFreshServer({ systemd: true });
    execFileSync('cp', ['-al', packages, shared.srv]);
    return shared;
  }));
