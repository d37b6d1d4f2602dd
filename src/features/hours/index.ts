// Opening hours: wakes PCs in the morning, and switches idle ones off in the evening (docs/nodes/power.md).
import type { Feature } from '../../feature.ts';
import type { readCalendar } from './calendar.ts';

declare module '../../host/workers/worker-tasks.ts' {
  interface WorkerTasks {
    readonly readCalendar: typeof readCalendar;
  }
}

export const hours: Feature = {
  settings: async () => (await import('./settings.ts')).settings,
  doctor: async () => (await import('./doctor.ts')).doctor,
  server: async () => (await import('./server.ts')).server,
  tasks: { readCalendar: async () => (await import('./calendar.ts')).readCalendar },
};
