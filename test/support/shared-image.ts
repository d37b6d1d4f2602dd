// Builds the image of the boot tests before any of them begins: they run side by side, and an image has one builder.
import { makeFarm } from './farm-under-test.ts';

export function setup(): void {
  makeFarm('shared-image');
}
