// Tests the three installation methods, on a fresh Debian 13 and on this host, from farm init to a booted PC without a
// checkout.
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { top } from '../support/farm-under-test.ts';
import { type FreshServer, startFreshServer } from '../support/fresh-debian.ts';

const scratch = join(top, '.farm', 'installs-test');
const packages = join(scratch, 'packages');
const npm = 'npm install --global --prefer-offline --no-audit --no-fund --silent';
const ways = {
  'the Debian package': 'apt-get install -y -qq --no-install-recommends ./packages/farm_*.deb > apt.log',
  'the tarball': `${npm} ./packages/farm-*.tgz`,
  'a git URL': `${npm} "git+file://$PWD/packages/farm.git"`,
};

/** Boots a PC, from the image `minimal` that the first of these tests builds. */
const boot = /* sh */ `set -e
farm init room --image minimal --interface eth1 --address 10.11.0.1/24 > init.log
if [ -d packages/minimal ]; then cp -a packages/minimal room/images/; else farm -C room image build minimal >&2; fi
cd room
farm lab up 1 --memory 256 > ../lab.log
trap 'farm lab down > ../lab.log' EXIT
for _ in $(seq 200); do farm status | grep -q '^n1 .* up ' && break; sleep 2; done
farm status | grep '^n1 '`;
const isUp = /^n1 .* up .*busybox, Linux 6\./;

let server: FreshServer | undefined;

beforeAll(() => {
  rmSync(scratch, { recursive: true, force: true });
  mkdirSync(packages, { recursive: true });
  // Packing rebuilds the program, so use a copy to protect other tests.
  const sources = join(scratch, 'sources');
  const prepare = /* sh */ `set -e
mkdir "$0" && git ls-files -z | xargs -0 cp --parents -t "$0" && cd "$0"
git init -q && git add -A && git -c user.name=test -c user.email=test@example.org commit -qm farm && git clone -q --bare . "$1/farm.git"
ln -s "$2/node_modules" . && node scripts/package-deb.mjs --out "$1" && npm pack --ignore-scripts --silent --pack-destination "$1"`;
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

test.each(Object.entries(ways))(
  'on a fresh Debian 13, %s leads to a booted PC',
  { timeout: 900_000 },
  async (_, install) => {
    const { run, srv } = await freshWithPackages();
    expect(await run(`${install}\n${boot}`)).toMatch(isUp);
    execFileSync('cp', ['-an', join(srv, 'room/images/minimal'), packages]);
  },
);

test.each(Object.entries(ways).slice(1))('on this machine, %s leads to a booted PC', async (way, install) => {
  const cwd = join(scratch, way.replaceAll(' ', '-'));
  mkdirSync(cwd);
  execFileSync('cp', ['-al', packages, cwd]);
  const env = { ...process.env, npm_config_prefix: cwd, PATH: `${cwd}/bin:${process.env['PATH']}` };
  const { stdout } = await promisify(execFile)(
    'sh',
    ['-ec', `${install}\n[ "$(command -v farm)" = "$PWD/bin/farm" ]\n${boot}`],
    { cwd, env },
  );
  expect(stdout).toMatch(isUp);
});

test('under systemd, farm init --yes configures the interface and starts the service', async () => {
  const { run } = await freshWithPackages({ systemd: true });
  await run(`dpkg -i packages/farm_*.deb; until [ -S /run/systemd/private ]; do sleep 0.1; done; systemctl is-system-running --wait || true
    systemctl start systemd-networkd; ip link add eth1 type veth peer name pc; ip link set pc up`);
  expect(await run('farm init room --interface eth1 --yes')).toContain(
    'eth1 has 10.11.0.1/24; systemd-networkd keeps it in',
  );
  expect(await run('systemctl is-enabled farm; systemctl is-active farm; ss -Hltn sport = :2049')).toMatch(
    /^enabled\nactive\nLISTEN .* 10\.11\.0\.1:2049 /,
  );
});
