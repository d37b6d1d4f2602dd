// The optional features, a line each. Their parts run in alphabetical order. src/feature.ts is their interface.
export { backup } from './backup/index.ts';
export { exams } from './exams/index.ts';
export { fallback } from './fallback/index.ts';
export { guests } from './guests/index.ts';
export { ha } from './ha/index.ts';
export { hours } from './hours/index.ts';
export { internet } from './internet/index.ts';
export { logs } from './logs/index.ts';
export { nfsd } from './nfsd/index.ts';
export { offline } from './offline/index.ts';
export { rollout } from './rollout/index.ts';
export { school } from './school/index.ts';
export { sealed } from './sealed/index.ts';
export { slurm } from './slurm/index.ts';
export { sssd } from './sssd/index.ts';
export { standby } from './standby/index.ts';
export { swap } from './swap/index.ts';
