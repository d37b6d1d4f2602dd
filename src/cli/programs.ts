// The entry of the bundle that launcher.ts loads. A module in it runs only when it is first imported.

export const command = async (): Promise<void> => (await import('./main.ts')).runCommand();

export const worker = async (): Promise<void> => (await import('../host/workers/worker.ts')).runWorker();
