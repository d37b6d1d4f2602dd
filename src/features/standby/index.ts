// A second server with a recent copy, which takes over by hand (docs/server/second-server.md). It needs the feature
// backup.
import type { Feature } from '../../feature.ts';

export const standby: Feature = {
  settings: async () => (await import('./settings.ts')).settings,
  commands: {
    standby: {
      group: 'SERVER',
      summary: 'keep a second server ready to take over',
      load: async () => (await import('./commands/standby.ts')).standbyCommand,
    },
  },
  extensions: { restore: async () => (await import('./after-restore.ts')).extendRestore },
  requireInCharge: async (directory) => (await import('./records.ts')).refuseIfSuperseded(directory),
  describeCopies: async (farm) => (await import('./copies.ts')).describeCopies(farm),
  doctor: async () => (await import('./findings.ts')).doctor,
  server: async () => (await import('./server.ts')).server,
  units: async () => (await import('./units.ts')).units,
};
