// Projects that CI runs: unit (no root), interop (servers, compilers and third-party clients; needs root), boot,
// boot-large and boot-alone (QEMU). Long ones, of half an hour and more, are asked for.
import { defineConfig } from 'vitest/config';
import { longFiles } from './scripts/release/test-files.ts';

/** Vite does not implement `import ... with { type: 'text' }`, by which programs and templates are embedded. */
const plugins = [
  {
    name: 'text',
    transform: (text: string, path: string) =>
      /\.(pl|pm|sh|hbs)$/.test(path) ? `export default ${JSON.stringify(text)};` : undefined,
  },
];
const unitSetupFiles = ['test/support/features.ts', 'test/support/property-seed.ts'];
const setupFiles = ['test/support/bounded-processes.ts', ...unitSetupFiles];
/** Vitest gives `expect.poll` one second, which a busy machine does not keep. A poll that succeeds ends at once. */
const expect = { poll: { timeout: 15_000 } };
/** The limit also ends a call that is under way, and one command on an emulated machine can take that long. */
const slowExpect = { poll: { timeout: 4 * expect.poll.timeout } };
/** Failures print a node's whole answer, since it takes minutes to get another. */
const chaiConfig = { truncateThreshold: 2000 };
const machines = { setupFiles, expect: slowExpect, chaiConfig, testTimeout: 600_000, hookTimeout: 900_000 };
/**
 * Boot tests with full nodes, which take about as long as all the others. scripts/test.mjs runs one of them at a time,
 * beside one of the other files.
 */
const large = ['test/machines/{batch-native,devices,farm,router,sealed}.test.ts'];
/** Boot tests that keep three nodes busy, and need an otherwise idle host. */
const alone = ['test/machines/{nodes,spreading}.test.ts'];
/** Keeps Vite's transforms in node_modules/, where other projects and later runs find those of unchanged files. */
const cached = { fsModuleCache: true };

export default defineConfig({
  test: {
    projects: [
      {
        test: {
          name: 'unit',
          include: ['test/**/*.test.ts'],
          exclude: ['test/interop/**', 'test/machines/**', 'test/long/**'],
          globalSetup: ['test/support/temporary-directory.ts'],
          setupFiles: unitSetupFiles,
          expect,
          testTimeout: 20_000,
          isolate: false, // half the CPU time; a file leaves no global of its process changed
        },
      },
      {
        test: {
          name: 'interop',
          include: ['test/interop/**/*.test.ts'],
          setupFiles,
          expect: slowExpect,
          testTimeout: 180_000,
          hookTimeout: 240_000,
          // Many of these tests wait for a client's timers; each file has network namespaces and ports of its own.
          maxWorkers: 5,
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          ...machines,
          name: 'boot',
          include: ['test/machines/**/*.test.ts'],
          exclude: [...large, ...alone],
          globalSetup: ['test/support/shared-image.ts'],
          maxWorkers: 1,
          sequence: { groupOrder: 2 },
        },
      },
      { test: { ...machines, name: 'boot-large', include: large, maxWorkers: 1, sequence: { groupOrder: 3 } } },
      { test: { ...machines, name: 'boot-alone', include: alone, maxWorkers: 1, sequence: { groupOrder: 4 } } },
      {
        test: {
          ...machines,
          name: 'long',
          include: [...longFiles(import.meta.dirname)],
          globalSetup: ['test/support/fresh-build.ts', 'test/support/shared-image.ts'],
          env: { FARM_LONG: '1' },
          // Like the waits in test/support/time-limits.ts, since a release runs these files side by side.
          testTimeout: 2 * machines.testTimeout,
          hookTimeout: 2 * machines.hookTimeout,
          fileParallelism: false,
        },
      },
    ].map(({ test }) => ({ test: { ...cached, ...test }, plugins })),
  },
});
