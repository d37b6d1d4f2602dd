// Builds of the recipe minimal that are interrupted, killed and repeated.
import { describe } from 'vitest';
import { buildTrials } from '../support/build-trials.ts';

describe('the image minimal', () => buildTrials('minimal', ['creating tarball']));
