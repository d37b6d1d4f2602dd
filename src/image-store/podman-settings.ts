// Leaves farm's settings for Podman out of images that have no Podman, whose /usr/share then stays as it was built.
import { type Base, resolveBasePath } from '../vfs/base.ts';
import type { OverlayFile } from '../vfs/graft.ts';

const builtinTemplate = /\/templates\/root\/(usr\/share\/containers\/|etc\/systemd\/.*\/farm-containers\.)/;

export function withoutUnusedPodmanSettings(files: readonly OverlayFile[], image: Base): readonly OverlayFile[] {
  const hasPodman = ['usr/bin/podman', 'usr/local/bin/podman'].some((path) => resolveBasePath(image, path));
  if (hasPodman) return files;
  const origins = new Set(files.map(({ origin }) => origin));
  const unused = new Set(origins.values().filter((origin = '') => builtinTemplate.test(origin)));
  return files.filter(({ origin }) => !unused.has(origin));
}
