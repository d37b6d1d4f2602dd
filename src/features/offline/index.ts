// Switches the internet or printing off for the pupils of a room, for one lesson (docs/nodes/rooms.md).
import type { Feature } from '../../feature.ts';

export const offline: Feature = {
  settings: async () => (await import('./settings.ts')).settings,
  extensions: { room: async () => (await import('./commands/switches.ts')).extendRoom },
  doctor: async () => (await import('./doctor.ts')).doctor,
  statusText: async () => (await import('./status-text.ts')).switchedOffText,
  server: async () => (await import('./server.ts')).server,
};
