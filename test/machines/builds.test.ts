// Builds of the recipe minimal that are interrupted, killed and repeated.
import { describe } from 'vitest';
import { buildTrials } from '../support/build-trials.ts';

describe('the minimal image', () => buildTrials('minimal', ['creating tarball']));
