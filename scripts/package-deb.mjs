// npm run package:deb: builds farm_VERSION_amd64.deb (deb(5)) without root, reproducibly for a given SOURCE_DATE_EPOCH
// and Node.js. It contains the files of `npm pack`, the manual's site, and the Node.js that builds it, laid out according
// to Debian policy. --without-node builds farm_VERSION_all.deb, which is the default on other architectures; there,
// --with-node is refused.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import { koffiArchitectures } from './koffi.mjs';
import { indented } from './licences.mjs';
import { flag, readOptions } from './options.mjs';
import { moveManual } from './package-manual.mjs';
import { addNode, nodeDependencies, nodeDirectory, requirePortableNode } from './package-node.mjs';
import { unpackProgram } from './package-program.mjs';
import { manualPackages, outputOf, ready, top } from './ready.mjs';

/** DEBFULLNAME and DEBEMAIL override the maintainer, as in dch(1). The `invalid` domain is reserved (RFC 2606). */
const maintainer = `${process.env['DEBFULLNAME'] ?? 'The farm authors'} <${process.env['DEBEMAIL'] ?? 'farm@farm.invalid'}>`;
/** The farm directory of the packaged service. /srv is for data that a server serves, hier(7). */
const farmDirectory = '/srv/farm';

/** Chooses between the system's Node.js and the package's. The command and the units name it. */
const nodeChooser = '/usr/libexec/farm/node';

const recommends = [
  ...['mmdebstrap', 'squashfs-tools', 'xz-utils', 'zstd', 'kmod'], // images
  ...['ipxe', 'isolinux', 'syslinux', 'syslinux-common', 'mtools', 'xorriso'], // farm media
  ...['acl', 'openssh-client', 'openssl'],
];
const suggests = [
  ...['qemu-system-x86', 'ipxe-qemu', 'seabios', 'ovmf'], // farm lab
  'ipmitool',
  'pamtester',
  'nginx-light | nginx',
  'busybox-static',
  'uidmap',
  'nbdkit',
  'wireguard-go',
  'dnsmasq-base',
];

const { values } = readOptions(import.meta.url, {
  out: { type: 'string', default: join(top, '.farm') },
  'with-node': flag,
  'without-node': flag,
});
const needrestartSettings = '/etc/needrestart/conf.d/farm.conf';
const hasNode = values['with-node'] || (process.arch === 'x64' && !values['without-node']);
const architecture = hasNode ? 'amd64' : 'all';
const { version, description, license } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
const seconds = Number(
  process.env['SOURCE_DATE_EPOCH'] ??
    execFileSync('git', ['log', '-1', '--format=%ct'], { cwd: top, encoding: 'utf8' }),
);
if (!Number.isInteger(seconds))
  throw new Error(`SOURCE_DATE_EPOCH is "${process.env['SOURCE_DATE_EPOCH']}", and not a number of seconds`);
const date = new Date(seconds * 1000);
if (hasNode) requirePortableNode();
ready(manualPackages);

process.umask(0o022);
const work = mkdtempSync(join(tmpdir(), 'farm-deb-'));
try {
  const root = join(work, 'root');
  const share = join(root, 'usr/share/farm');
  program(share);
  documentation(share, join(root, 'usr/share/doc/farm'));
  commands(root, share);
  node(root, share);
  service(root);
  write(join(root, needrestartSettings), readFileSync(join(top, 'scripts/debian/needrestart.pl')));
  overrides(root);
  control(root);
  normalizeMetadata(root);
  mkdirSync(values.out, { recursive: true });
  const deb = resolve(values.out, `farm_${version}_${architecture}.deb`);
  // The number of threads changes the blocks that xz writes.
  const env = { ...process.env, SOURCE_DATE_EPOCH: String(seconds), DPKG_DEB_THREADS_MAX: '1' };
  execFileSync('dpkg-deb', ['--root-owner-group', '-Zxz', '-z2', '--build', root, deb], {
    env,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  console.log(deb);
} finally {
  // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
  rmSync(work, { recursive: true });
}

function program(share) {
  unpackProgram(share, hasNode ? ['x64'] : koffiArchitectures());
  for (const path of ['dist/agent/farm-criu.so', 'dist/agent/farm-deputy', 'dist/initramfs/farm-pack'])
    if (!existsSync(join(share, path))) throw new Error(`${path} was not compiled; npm run build says why`);
}

function documentation(share, doc) {
  moveManual(share, doc);
  // The server must not depend on /usr/share/doc, which an administrator may delete (Debian Policy 12.3).
  symlinkSync('../../farm/manual', join(doc, 'html'));
  const own = join(share, 'LICENSE');
  const bundled = join(share, 'dist/licences.txt');
  const copyright = `farm, ${license}:\n\n${indented(readFileSync(own, 'utf8'))}\n\n${readFileSync(bundled, 'utf8')}`;
  writeFileSync(join(doc, 'copyright'), copyright);
  rmSync(own);
  rmSync(bundled);
  const day = date.toUTCString().replace('GMT', '+0000');
  const changes = `farm (${version}) unstable; urgency=medium\n\n  * Version ${version}. CHANGELOG.md says what is new.\n\n -- ${maintainer}  ${day}\n`;
  writeFileSync(join(doc, 'changelog.gz'), gzipSync(changes, { level: 9 }));
}

/** Installs the command, plus the manual pages and shell completions that the packaged program generates. */
function commands(root, share) {
  const farm = (...words) => execFileSync(process.execPath, [join(share, 'bin/farm'), ...words], { encoding: 'utf8' });
  mkdirSync(join(root, 'usr/bin'));
  symlinkSync('../share/farm/bin/farm', join(root, 'usr/bin/farm'));
  for (const section of ['1', '5']) {
    const man = join(root, `usr/share/man/man${section}`);
    farm('man', '--section', section, '--out', man);
    for (const page of readdirSync(man)) {
      writeFileSync(join(man, `${page}.gz`), gzipSync(readFileSync(join(man, page)), { level: 9 }));
      rmSync(join(man, page));
    }
  }
  const places = {
    bash: 'bash-completion/completions/farm',
    zsh: 'zsh/vendor-completions/_farm',
    fish: 'fish/vendor_completions.d/farm.fish',
  };
  for (const [shell, place] of Object.entries(places)) write(join(root, 'usr/share', place), farm('completion', shell));
}

function node(root, share) {
  write(join(root, nodeChooser), readFileSync(join(top, 'scripts/debian/node')), 0o755);
  if (hasNode) appendFileSync(join(root, 'usr/share/doc/farm/copyright'), `\n${addNode(root)}`);
  const command = join(share, 'bin/farm');
  writeFileSync(command, readFileSync(command, 'utf8').replace(/^#!.*/, `#!${nodeChooser}`));
}

/** Tells lintian that the C programs are data here, since they run on the nodes, and that Node.js and koffi are prebuilt. */
function overrides(root) {
  const tags = [
    ...(hasNode ? [] : ['arch-independent-package-contains-binary-or-object']),
    'arch-dependent-file-in-usr-share',
  ];
  const lines = [
    ...['farm-deputy', 'farm-pack'].flatMap((program) =>
      [...tags, 'statically-linked-binary'].map((tag) => `farm: ${tag} *${program}*\n`),
    ),
    ...tags.map((tag) => `farm: ${tag} *farm-criu.so*\n`),
    ...tags.map((tag) => `farm: ${tag} *dist/native/koffi-*\n`),
    // Whoever has Node.js has the C library.
    ...(hasNode ? [] : ['farm: missing-dependency-on-libc *\n']),
    `farm: wrong-path-for-interpreter ${nodeChooser} *\n`,
    // The server's Node.js is not Debian's.
    'farm: missing-dep-for-interpreter * (does not satisfy nodejs:any) *\n',
  ];
  if (hasNode) lines.push(...nodeOverrides().map((override) => `farm: ${override}\n`));
  write(join(root, 'usr/share/lintian/overrides/farm'), lines.join(''));
}

/** Node.js has its libraries built in, and its licence texts are passed on unchanged. */
function nodeOverrides() {
  const binaryTags = ['embedded-library', 'extra-license-file'];
  return [
    ...binaryTags.map((tag) => `${tag} *${nodeDirectory.slice(1)}/*`),
    'copyright-file-contains-full-apache-2-license',
    'old-fsf-address-in-copyright-file',
  ];
}

/** Writes the unit for `farmDirectory`. `farm unit` generates units for other farms. */
function service(root) {
  for (const { name, text } of outputOf('scripts/package-unit.ts', farmDirectory))
    write(join(root, 'usr/lib/systemd/system', name), text);
}

function control(root) {
  const size = Math.ceil(entries(root).reduce((sum, path) => sum + lstatSync(path).size, 0) / 1024);
  const fields = {
    Package: 'farm',
    Version: version,
    Architecture: architecture,
    Maintainer: maintainer,
    'Installed-Size': size,
    Depends: [...(hasNode ? nodeDependencies : []), 'iproute2', 'nftables', 'wireguard-tools'].join(', '),
    Recommends: recommends.join(', '),
    Suggests: suggests.join(', '),
    Section: 'admin',
    Priority: 'optional',
    Description: [
      description[0].toLowerCase() + description.slice(1),
      'DHCP/BOOTP, TFTP, HTTP and NFS for machines that boot from the network,',
      'from one program and one configuration file, and an agent that makes them',
      hasNode
        ? 'one cluster. It contains the Node.js that the server and the nodes run.'
        : 'one cluster. It needs Node.js 26 or newer in /usr/local/bin or /usr/bin.',
    ].join('\n '),
  };
  const text = Object.entries(fields).map(([name, value]) => `${name}: ${value}\n`);
  const sums = entries(root)
    .filter((path) => lstatSync(path).isFile() && path !== join(root, needrestartSettings))
    .map((path) => `${createHash('md5').update(readFileSync(path)).digest('hex')}  ${relative(root, path)}\n`);
  write(join(root, 'DEBIAN/control'), text.join(''));
  write(join(root, 'DEBIAN/conffiles'), `${needrestartSettings}\n`);
  write(join(root, 'DEBIAN/md5sums'), sums.join(''));
  for (const name of ['preinst', 'postinst', 'prerm', 'postrm'])
    write(join(root, 'DEBIAN', name), readFileSync(join(top, 'scripts/debian', name)), 0o755);
}

function write(path, text, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode });
}

/** Lists a directory recursively, sorted for reproducibility. Node.js's own `recursive` would follow symlinks. */
function entries(directory) {
  return readdirSync(directory)
    .map((name) => join(directory, name))
    .flatMap((path) => (lstatSync(path).isDirectory() ? [path, ...entries(path)] : [path]))
    .sort();
}

/** Sets modes and times that do not depend on the checkout. */
function normalizeMetadata(root) {
  for (const path of [...entries(root), root]) {
    const stats = lstatSync(path);
    if (stats.isSymbolicLink()) continue;
    chmodSync(path, stats.isDirectory() || isExecutable(path, stats) ? 0o755 : 0o644);
  }
  for (const path of [...entries(root), root]) if (!lstatSync(path).isSymbolicLink()) utimesSync(path, date, date);
}

function isExecutable(path, { mode }) {
  return (mode & 0o100) !== 0 || (path.includes('/dist/') && readFileSync(path, 'latin1').startsWith('#!'));
}
