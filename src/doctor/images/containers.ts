// Checks for `farm doctor` that ordinary users can run Podman in the images that have it.
import { lstatSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Farm } from '../../config/farm.ts';
import type { FarmOverlay } from '../../overlays/farm-overlay.ts';
import { currentRoot } from '../../overlays/file-owners.ts';
import type { Finding } from '../finding.ts';

const storageConf = 'etc/containers/storage.conf';

export function containerFindings(farm: Farm, { files }: FarmOverlay): readonly Finding[] {
  if (farm.users.length === 0) return [];
  const own = files.filter(({ path }) => path.split('$$')[0] === storageConf);
  const images = new Set(farm.nodes.map(({ profile }) => profile.image));
  const warnings = new Map([...images].flatMap((image) => [...obstacles(farm, image, own)]));
  return [...warnings].map(([why, hint]) => ({
    check: 'containers',
    state: 'warn',
    message: `only root can run Podman: ${why}`,
    hint: `${hint} (farm docs jobs/containers)`,
  }));
}

function* obstacles(
  { directory }: Farm,
  image: string,
  own: FarmOverlay['files'],
): Iterable<[why: string, hint: string]> {
  const inImage = (path: string): string => join(currentRoot(directory, image), path);
  const find = (path: string) => lstatSync(inImage(path), { throwIfNoEntry: false });
  if (find('usr/bin/podman') === undefined) return;
  if (find('usr/bin/newuidmap') === undefined)
    yield [`image ${image} has no newuidmap`, 'build the image again with uidmap'];
  const texts = own.flatMap(({ origin = storageConf, body }) =>
    body.kind === 'bytes' ? [[origin, body.bytes.toString()] as const] : [],
  );
  if (own.length === 0 && find(storageConf)?.isFile() === true)
    texts.push([`/${storageConf} of image ${image}`, readFileSync(inImage(storageConf), 'utf8')]);
  for (const [place, text] of texts)
    if (!/^\s*rootless_storage_path\s*=/m.test(text))
      yield [`${place} leaves users' layers in their homes`, 'set rootless_storage_path in that file'];
}
