// Types the README's first commands in an unprivileged container, as root and as an ordinary user. Root's runs install
// the packages and build the image that the user's runs need.
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { quoted } from '../../src/base/shell.ts';
import { inContainer, makeContainer, removeContainer } from './container/container.ts';

const asAnn = (script: string) =>
  `chown -R ann: /farm; setpriv --reuid ann --regid ann --init-groups --reset-env sh -ec ${quoted(script)}`;

/** Returns the output, if the script ends with `status`. */
async function typed(script: string, status = 0): Promise<string> {
  const result = await inContainer(script);
  expect(result.status, result.output.slice(-3000)).toBe(status);
  return result.output;
}

function expectCluster(output: string): void {
  expect(output).toContain('The server will run in a virtual machine');
  expect(output).toMatch(/^n1 .* up +1 alive .*\nn2 .* up +1 alive /m);
}

describe('an unprivileged container', { timeout: 3_600_000 }, () => {
  beforeAll(async () => {
    makeContainer();
    await typed('useradd --create-home ann');
  });
  afterAll(removeContainer);

  it('tells what is missing, before it installs anything', async () => {
    expect(await typed('npm run test:all', 2)).toMatch(/need root with CAP_SYS_ADMIN[\s\S]*npm test/);
    expect(await typed(asAnn('npm run demo'), 2)).toMatch(/apt-get install .* qemu-system-x86 /);
    await typed('chown -R root: /farm; ! command -v gcc');
  });

  it('passes npm test as root, and names what it leaves out', async () => {
    expect(await typed('npm test')).toMatch(
      /\nLeft out.*\n(.*\n)*.* need CAP_SYS_ADMIN .*\n( {4}.*\n)*.*xsave\.test\.ts/,
    );
  });

  it('builds the image and boots the demo as root', async () => {
    const output = await typed('npm run demo');
    expectCluster(output);
  });

  it('names the privileges that a lab, or a build, lacks', async () => {
    const farm = 'bin/farm -C .farm/demo';
    expect(await typed(`${farm} lab up`, 2)).toContain('root lacks CAP_SYS_ADMIN and CAP_NET_ADMIN');
    expect(await typed(`${farm} image exec --discard debian-13 -- true`, 2)).toContain('needs CAP_SYS_ADMIN');
    expect(await typed(`setpriv --bounding-set -sys_chroot ${farm} image build`, 2)).toContain('needs CAP_SYS_CHROOT');
    expect(await typed(`setpriv --bounding-set -mknod ${farm} image build`, 2)).toContain('--cap-add CAP_MKNOD');
    expect(await typed(asAnn('npm run demo -- --rebuild'), 2)).toContain('requires root or a user namespace');
  });

  it('keeps the demo of an ordinary user running, until it is stopped', async () => {
    const output = await typed(
      asAnn(`npm run demo -- --keep
        export FARM_DIR=.farm/demo
        bin/farm status | sed 's/^/status: /'
        ! bin/farm lab shell true
        ! bin/farm ssh n1 -- true
        bin/farm lab down
        echo "left: $(cat /proc/[0-9]*/comm | grep -c qemu)"`),
    );
    expectCluster(output);
    expect(output).toMatch(/^status: n1 .* up .*\nstatus: n2 .* up /m);
    expect(output.match(/because the server of this lab runs in a virtual machine/g)).toHaveLength(2);
    expect(output).toContain('left: 0');
  });

  it('passes npm test as an ordinary user, and names what it leaves out', async () => {
    expect(await typed(asAnn('npm test'))).toMatch(/\nLeft out.*\n(.*\n)*.* tests need root, /);
  });
});
