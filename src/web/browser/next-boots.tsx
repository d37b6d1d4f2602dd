// Shows the machines whose next boot differs from what they run, with the server's reasons.
import type { Machine, RoomMaps } from '../schemas.ts';
import { byText } from './format.ts';
import { Lines } from './lines.tsx';

/** Returns the boot action or version that a machine gets next, with the reasons. */
export function nextBootText({ nextBoot }: Machine): string | undefined {
  if (nextBoot === undefined) return undefined;
  const { action, version, why } = nextBoot;
  const reasons = why.join('; ');
  // The reasons usually name the action or the version themselves.
  return action !== 'default' || version === undefined || reasons.startsWith(version)
    ? reasons
    : `${version}: ${reasons}`;
}

/** Returns a word for the tile of a machine that a boot would change. */
export function nextBootMark({ nextBoot, version }: Machine): string | undefined {
  if (nextBoot === undefined) return undefined;
  if (nextBoot.action !== 'default') return nextBoot.action;
  if (version === undefined || version === nextBoot.version) return undefined;
  const [image] = nextBoot.version?.split('/') ?? ['no image'];
  return version.startsWith(`${image}/`) ? 'other version' : image;
}

export function NextBoots({ room }: { readonly room: RoomMaps }) {
  const groups = byText([...room.machines], ([, machine]) => nextBootMark(machine) && nextBootText(machine));
  if (groups.size === 0) return null;
  return (
    <section aria-label="Next boots">
      <h2>Next boots</h2>
      <Lines lines={[...groups].map(([text, alike]) => ({ text, nodes: alike.map(([name]) => name) }))} />
    </section>
  );
}
