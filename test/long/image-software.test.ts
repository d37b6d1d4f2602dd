// Builds real images with a vendor's repository, a DKMS driver and scripts. Needs root and a Debian mirror.
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { unpackInitramfs } from '../../src/image/boot/initramfs-compression.ts';
import { releaseInKernel } from '../../src/image/boot/root-kernel.ts';
import { cpioFile } from '../../src/image/formats/cpio.ts';
import { top } from '../support/farm-under-test.ts';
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

describe('a failed build', { timeout: timeoutMs }, () => {
  const small = 'suite: trixie\nepoch: 2026-01-01T00:00:00Z\nmodules: [nfs]\nkernel: linux-image-cloud-amd64\n';

  it.each([
    ['the compiler', 'packages: [broken-dkms]', /driver hello\/1.0 cannot be built.*\n.*error: .removed_symbol/],
    [
      'a script',
      'packages: [kmod]\nscripts: [run: ls /absent; true]',
      /script 1 of bad.yaml failed:\n.*absent.*\n.*exited with 2/,
    ],
  ])('quotes %s', async (_who, keys, message) => {
    await expect(build('bad', small + keys)).rejects.toMatchObject({ code: 2, stderr: expect.stringMatching(message) });
    expect(existsSync(join(directory, 'images/bad/current'))).toBe(false);
  });
});
