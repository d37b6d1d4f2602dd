// Notices, the screen lock and the logout around a desktop session (src/features/desktop/README.md).
import type { Feature } from '../../feature.ts';

export const desktop: Feature = {
  settings: async () => (await import('./settings.ts')).settings,
  doctor: async () => (await import('./doctor.ts')).doctor,
  server: async () => (await import('./server.ts')).server,
};
