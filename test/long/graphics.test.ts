// Boots the classroom's X server and login dialog, without its applications, on PCs with and without a DRM driver.
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parse, parseDocument, stringify } from 'yaml';
import { mac } from '../../src/base/addresses.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { buildImageOnce } from '../support/build-once.ts';
import {
  labOf,
  makeFarm,
  onConsole,
  runImageBuild,
  sharedImages,
  top,
  waitForNodes,
} from '../support/farm-under-test.ts';

const pcs = [
  { firmware: 'bios', profile: 'driverless', driver: 'VESA' },
  { firmware: 'uefi', profile: 'driverless', driver: 'FBDEV' },
  { firmware: 'bios', profile: 'default', driver: 'modeset' },
] as const;
const machines = pcs.map((pc, index) => ({ ...pc, name: `n${index + 1}`, mac: mac(`52:54:00:6a:00:0${index + 1}`) }));

let directory: string;
let lab: Lab;

/** Returns the image's name, which changes with its recipe. */
function buildImage(): string {
  const { from, packages, files } = parse(readFileSync(join(top, 'images/classroom.yaml'), 'utf8'));
  const recipe = stringify({
    from,
    packages: packages.filter((name: string) => /^(xserver-|lightdm|libpam-systemd|dbus-|fonts-dejavu)/.test(name)),
    files: Object.fromEntries(Object.entries(files).filter(([path]) => path.includes('lightdm'))),
  });
  const image = `greeter-${createHash('sha256').update(recipe).digest('hex').slice(0, 8)}`;
  writeFileSync(join(directory, `${image}.yaml`), recipe);
  buildImageOnce(join(sharedImages, image), () => runImageBuild(directory, image));
  return image;
}

beforeAll(async () => {
  directory = makeFarm('graphics-test');
  const config = join(directory, 'farm.yaml');
  const text = parseDocument(readFileSync(config, 'utf8'));
  const common = { image: buildImage(), console_login: true };
  text.set('profiles', { default: common, driverless: { ...common, kernel_args: ['module_blacklist=bochs'] } });
  const nodes = machines.map((pc, index) => [
    pc.name,
    { id: index + 1, mac: pc.mac, ip: `10.11.0.1${index + 1}`, profile: pc.profile },
  ]);
  text.set('nodes', Object.fromEntries(nodes));
  writeFileSync(config, String(text));
  lab = await labOf(directory, {
    machines: machines.map((pc) => ({
      name: pc.name,
      mac: pc.mac,
      firmware: pc.firmware,
      memoryMiB: 768,
      screen: true,
    })),
    powerOn: false,
  });
}, 1_800_000);

afterAll(() => lab?.down());

it.for(machines)('a $firmware PC starts the login dialog with $driver', async ({ name, driver }) => {
  await lab.power(name, 'on');
  await waitForNodes(directory, [name], ({ stage }) => stage === 'up', 400);
  const greeter = 'until grep -s "Prompt greeter" /var/log/lightdm/lightdm.log; do sleep 2; done';
  await onConsole(lab, name, greeter, 200);
  expect(await onConsole(lab, name, 'grep "Backing store" /var/log/Xorg.0.log')).toContain(`${driver}(0)`);
  expect(await onConsole(lab, name, 'loginctl show-seat seat0 -P CanGraphical')).toBe(
    driver === 'modeset' ? 'yes' : 'no',
  );
  // A lab never starts the deferred units, so only the desktop can have started this one.
  expect(await onConsole(lab, name, 'systemctl is-active systemd-timesyncd')).toBe('active');
  await lab.power(name, 'off');
});
