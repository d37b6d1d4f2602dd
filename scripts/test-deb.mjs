// npm run test:deb: tests the Debian packages, that with Node.js on a clean Debian 12, and the other on Debian 13. Run it
// by hand, as root. Builds each twice and compares, runs lintian, installs it with apt in a new chroot, and uses it there
// without a network. Needs mmdebstrap, lintian and the Debian mirror that this machine's apt uses.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { readOptions } from './options.mjs';
import { top } from './ready.mjs';

readOptions(import.meta.url, {});

const { withHostNode } = await import('../test/support/host-node.ts');
const variants = [
  { suite: 'bookworm', options: [], hooks: [] },
  { suite: 'trixie', options: ['--without-node'], hooks: withHostNode },
];

/** Runs a new user's first steps and checks the package's other files. */
const check = /* sh */ `
set -eux
cd /
test "$(farm --version)" = "$(dpkg-query -W -f '\${Version}' farm)"
test "$(/usr/libexec/farm/node -p 'typeof Temporal')" = object
farm init /srv/farm --no-sealed --name lab --interface eth1 --address 10.11.0.1/24
farm -C /srv/farm add-node 52:54:00:12:34:56
farm -C /srv/farm node list
status=0; farm -C /srv/farm doctor || status=$?
test "$status" -le 1
farm -C /srv/farm render --out /tmp/rendered
test -s '/tmp/rendered/etc/openmosix.map$$CLIENT$$'
farm -C /srv/farm unit | grep -qx "ExecStart=/usr/libexec/farm/node /usr/share/farm/bin/farm -C /srv/farm serve"
dpkg --verify farm
test -s /usr/share/man/man1/farm-node-list.1.gz
test -s /usr/share/man/man5/farm.yaml.5.gz
test -s /usr/share/doc/farm/html/search/search_index.json
bash -n /usr/share/bash-completion/completions/farm
status=0; timeout 20 farm -C /srv/farm serve > /tmp/serve 2>&1 || status=$?
cat /tmp/serve
test "$status" = 2 && grep -q 'no network interface eth1' /tmp/serve
apt-get purge -y -q farm
test ! -e /usr/share/farm && test ! -e /usr/libexec/farm && test ! -e /usr/bin/farm && test -e /srv/farm/farm.yaml
`;

const work = mkdtempSync(join(tmpdir(), 'farm-test-deb-'));
try {
  for (const variant of variants) await test(variant);
} finally {
  // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
  rmSync(work, { recursive: true });
}

async function test({ suite, options, hooks }) {
  const packed = (name) =>
    execFileSync(process.execPath, [join(top, 'scripts/package-deb.mjs'), '--out', join(work, name), ...options], {
      encoding: 'utf8',
    }).trim();
  const deb = packed('one');
  if (!readFileSync(deb).equals(readFileSync(packed('two')))) throw new Error('two builds differ');
  const { hostMirror } = await import('../src/image/apt/host-mirror.ts');
  const { sourceLines } = await import('../src/image/mirror.ts');
  step('lintian');
  run('lintian', ['--fail-on', 'error,warning', deb]);
  step(`a clean ${suite}`);
  const script = join(work, 'check');
  writeFileSync(script, check);
  run('mmdebstrap', [
    '--variant=apt',
    '--format=null',
    ...hooks,
    `--customize-hook=copy-in ${deb} ${script} /root`,
    `--customize-hook=chroot "$1" apt-get install -y -q --no-install-recommends /root/${basename(deb)}`,
    // The check runs without a network.
    `--customize-hook=unshare --net chroot "$1" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root sh /root/check`,
    suite,
    '/dev/null',
    ...sourceLines({ distribution: 'debian', suite }, hostMirror('debian')),
  ]);
  console.log(`the package works on a clean ${suite}`);
}

function step(text) {
  console.log(`> ${text}`);
}

function run(command, args) {
  const { status, error } = spawnSync(command, args, { stdio: 'inherit' });
  if (error) throw error;
  if (status !== 0) throw new Error(`${command} ended with ${status}`);
}
