// Reads what `farm image update` needs from the manifest of an outdated version. This is no step: a version never
// changes, and only root can make a new one. The first manifests do not name the module classes of their initramfs.
import type { ModuleChoice } from '../image/formats/modules.ts';
import type { ImageManifest } from '../image/manifest.ts';
import { loadRecipe } from '../image/recipe.ts';

export function moduleChoiceOf({ initramfs }: ImageManifest): ModuleChoice {
  return initramfs.choice ?? loadRecipe('debian-13').modules;
}
