// Builds of the recipe debian-13 that are interrupted, killed and repeated.
import { describe } from 'vitest';
import { buildTrials } from '../support/build-trials.ts';

describe('the debian-13 image', () => buildTrials('debian-13', ['extracting', 'creating tarball']));
