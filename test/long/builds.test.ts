// Builds of the recipe debian-13 that are interrupted, killed and repeated.
import { describe } from 'vitest';
import { buildTrials } from '../support/build-trials.ts';

describe('the image debian-13', () => buildTrials('debian-13', ['extracting', 'creating tarball']));
