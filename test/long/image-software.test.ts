// Builds real images with a vendor's repository, a DKMS driver and scripts. Needs root and a Debian mirror.
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { unpackInitramfs } from '../../src/image/boot/initramfs-compression.ts';
import { releaseInKernel } from '../../src/image/boot/root-kernel.ts';
import { cpioFile } from '../../src/image/formats/cpio.ts';
import { readManifest } from '../../src/image/manifest.ts';
import { top } from '../support/farm-under-test.ts';
import { makePackage } from '../support/tiny-packages.ts';
import { serveVendorRepository, type VendorRepository } from '../support/vendor-repository.ts';

const timeoutMs = 3_600_000;
let directory: string;
let vendor: VendorRepository;

async function farm(...args: string[]): Promise<string> {
  return (await promisify(execFile)(join(top, 'bin/farm'), args, { cwd: directory })).stdout;
}

function build(name: string, recipe: string): Promise<string> {
  const repositories = `repositories: { vendor: { url: "${vendor.url}", suite: ./, key: vendor.asc } }\n`;
  writeFileSync(join(directory, `${name}.yaml`), repositories + recipe);
  return farm('image', 'build', name);
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'farm-software-'));
  await farm('init', '.', '--name', 'lab', '--interface', 'lo', '--address', '10.11.0.1/24');
  vendor = await serveVendorRepository(directory);
});
afterAll(() => {
  vendor.close();
  rmSync(directory, { recursive: true });
}, timeoutMs);

describe.each(['debian-13', 'debian-12'])('an image from %s', { timeout: timeoutMs }, (base) => {
  const path = (name: string) => join(directory, 'images/hello/current', name);
  const inside = (script: string) => farm('image', 'exec', 'hello', '--discard', '--', 'sh', '-ec', script);
  let output: string;
  let release: string | undefined;

  beforeAll(async () => {
    writeFileSync(join(directory, 'install.sh'), 'cat /tmp/installer >>/etc/site/log\n');
    const recipe = `from: ${base}
packages: [hello-dkms, linux-headers-amd64, libcap2-bin]
files:
  /etc/site/log: { content: "file " }
  /tmp/installer: { content: "installer " }
scripts:
  - install.sh
  - run: uname -r >>/etc/site/log; setcap cap_sys_nice+ep /usr/bin/nice
`;
    output = await build('hello', recipe);
    release = releaseInKernel(path('kernel'));
  }, timeoutMs);

  it('has the driver for its own kernel, also in the initramfs', async () => {
    expect(await inside('modinfo -k "$FARM_KERNEL" -F vermagic hello')).toContain(`${release} `);
    const initramfs = await unpackInitramfs(path('initramfs'));
    expect(cpioFile(initramfs, `lib/modules/${release}/updates/dkms/hello.ko`)).toBeDefined();
  });

  it('has what the scripts made of its files, in their order', () => {
    expect(readFileSync(path('root/etc/site/log'), 'utf8')).toBe(`file installer ${release}\n`);
  });

  it('keeps nothing that only the build needed', () => {
    const names = [
      'tmp/installer',
      'usr/sbin/uname',
      'var/lib/dkms/mok.key',
      'etc/ssh/ssh_host_ed25519_key',
      `boot/initrd.img-${release}`,
    ];
    expect(names.filter((name) => existsSync(path(`root/${name}`)))).toEqual([]);
  });

  it('is built with a note on lost capabilities', () => {
    expect(output).toContain('may work for root only: /usr/bin/nice;');
  });

  it('lets a user ping without a capability', async () => {
    const ping = 'setpriv --reuid=1000 --regid=1000 --clear-groups /tmp/ping -c 1 127.0.0.1';
    const boot = 'ip link set lo up; /usr/lib/systemd/systemd-sysctl --prefix=net.ipv4.ping_group_range';
    expect(await inside(`cp /usr/bin/ping /tmp; unshare --net sh -ec '${boot}; ${ping}'`)).toContain('1 received');
  });

  it('trusts the repository with its own apt', async () => {
    const update = 'rm /etc/apt/sources.list; apt-get update --error-on=any';
    expect(await inside(`${update}; apt-cache show broken-dkms`)).toContain('Package: broken-dkms');
  });
});

/** Makes a package that asks a question, and adds its vendor's repository unless its file in /etc/default forbids that. */
function editorPackage(): string {
  const source = `deb [signed-by=/usr/share/keyrings/editor.gpg] ${vendor.url} ./`;
  const files = {
    'DEBIAN/conffiles': '/etc/default/editor\n',
    'DEBIAN/templates': 'Template: editor/licence\nType: boolean\nDefault: false\nDescription: Accept?\n',
    'DEBIAN/postinst': `#!/bin/sh -e
. /usr/share/debconf/confmodule
db_get editor/licence
echo "$RET" >/opt/accepted
. /etc/default/editor
[ "$add_source" = false ] || echo '${source}' >/etc/apt/sources.list.d/editor.list
`,
    'etc/default/editor': 'add_source=true\n',
  };
  return makePackage(directory, { name: 'editor', fields: 'Depends: debconf, nano | ed', files }).path;
}

describe('an image whose recipe controls apt', { timeout: timeoutMs }, () => {
  const path = (name: string) => join(directory, 'images/office/current', name);
  let packages: Record<string, string>;

  beforeAll(async () => {
    const closed = vendor.url.replace('://', '://anna:hunter2@');
    const recipe = `from: debian-13
repositories: { vendor: { url: "${closed}", suite: ./, key: vendor.asc } }
packages: [${editorPackage()}, libc6:i386, nbdkit-, tzdata-, mawk=1.*]
debconf: |
  editor  editor/licence  boolean  true
  editor editor/lisense boolean true
files:
  /etc/default/editor: { content: "add_source=false\\n" }
  /etc/apt/apt.conf.d/10site: { content: 'APT::Default-Release "trixie"; DPkg::Pre-Invoke { "/opt/absent"; };' }
  /etc/apt/preferences.d/site: { content: "Package: nano\\nPin: version *\\nPin-Priority: -1\\n" }
`;
    writeFileSync(join(directory, 'office.yaml'), recipe);
    const { stderr } = await promisify(execFile)(join(top, 'bin/farm'), ['image', 'build', 'office'], {
      cwd: directory,
    });
    expect(stderr.match(/^warning: .*/gm)).toEqual([
      expect.stringContaining('answers editor/lisense, which no package'),
    ]);
    packages = { ...readManifest(path(''))?.packages };
  }, timeoutMs);

  it('has the packages that it asks for, and not those that it leaves out', () => {
    expect(Object.keys(packages)).toEqual(expect.arrayContaining(['editor', 'ed', 'libc6', 'libc6:i386']));
    expect(Object.keys(packages).filter((name) => /^(nbdkit|tzdata|nano)$/.test(name))).toEqual([]);
  });

  it('has given the package its answer and its settings', () => {
    expect(readFileSync(path('root/opt/accepted'), 'utf8')).toBe('true\n');
    expect(readdirSync(path('root/etc/apt/sources.list.d'))).toEqual(['vendor.sources']);
  });

  it("has neither the password nor the build's own pins", async () => {
    const search = promisify(execFile)('grep', [
      '-rl',
      'hunter2',
      ...['root/etc', 'root/var', 'manifest.json'].map(path),
    ]);
    await expect(search).rejects.toMatchObject({ code: 1 });
    expect(readdirSync(path('root/etc/apt/preferences.d'))).toEqual(['site']);
  });
});

describe('a failed build', { timeout: timeoutMs }, () => {
  const small = 'suite: trixie\nepoch: 2026-01-01T00:00:00Z\nmodules: [nfs]\nkernel: linux-image-cloud-amd64\n';

  it.each([
    ['the compiler', 'packages: [broken-dkms]', /driver hello\/1.0 cannot be built.*\n.*error: .removed_symbol/],
    [
      'a script',
      'packages: [kmod]\nscripts: [run: ls /absent; true]',
      /script 1 of bad.yaml failed:\n.*absent.*\n.*exited with 2/,
    ],
    [
      'two files for one repository',
      'packages: [kmod, EDITOR]\nfiles: { /etc/default/editor: { content: add_source=yes } }',
      /editor.list and \S+vendor.sources name the repository http/,
    ],
    [
      'what a script has left broken',
      'packages: [kmod]\nfiles: { /tmp/e.deb: { source: EDITOR } }\nscripts: [run: dpkg --unpack /tmp/e.deb]',
      /apt would not work in the image:.*editor : Depends: nano /s,
    ],
    ['the entry for an essential package', 'packages: [bash-]', /leaves out bash, which is essential/],
  ])('quotes %s', async (_who, keys, message) => {
    await expect(build('bad', small + keys.replace('EDITOR', editorPackage))).rejects.toMatchObject({
      code: 2,
      stderr: expect.stringMatching(message),
    });
    expect(existsSync(join(directory, 'images/bad/current'))).toBe(false);
  });
});
