// Builds the shared image up front, because boot tests run concurrently and an image allows one build at a time.
import { makeFarm } from './farm-under-test.ts';

export function setup(): void {
  makeFarm('shared-image');
}
