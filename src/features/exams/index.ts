// Exams: a class works in empty homes, without its files and the internet (docs/nodes/exams.md).
import type { Feature } from '../../feature.ts';
import type { collectHomes } from './collect-homes.ts';
import type { removeHomes } from './homes.ts';
import type { prepareHomes } from './prepare-homes.ts';

declare module '../../host/workers/worker-tasks.ts' {
  interface WorkerTasks {
    readonly prepareExamHomes: typeof prepareHomes;
    readonly collectExamHomes: typeof collectHomes;
    readonly removeExamHomes: typeof removeHomes;
  }
}

export const exams: Feature = {
  settings: async () => (await import('./settings.ts')).settings,
  commands: {
    exam: {
      group: 'NODES AND USERS',
      summary: 'start and end exams',
      needs: { parts: ['shared/home'], withoutParts: ['list'], reading: ['list'] },
      load: async () => (await import('./commands/exam.ts')).examCommand,
    },
  },
  doctor: async () => (await import('./doctor.ts')).doctor,
  statusText: async () => (await import('./status-text.ts')).examsText,
  server: async () => (await import('./server.ts')).server,
  tasks: {
    prepareExamHomes: async () => (await import('./prepare-homes.ts')).prepareHomes,
    collectExamHomes: async () => (await import('./collect-homes.ts')).collectHomes,
    removeExamHomes: async () => (await import('./homes.ts')).removeHomes,
  },
};
