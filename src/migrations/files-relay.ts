// Keeps /mfs working on a node whose agent of 0.6.0 is still running. That agent loads farm-files.cjs from the server as
// a thread whenever its files are asked for, but its Node.js, from 18 on, cannot run today's code. So this program has
// that name, and relays the thread's messages to a process of the lent Node.js, which runs today's thread.
import { fork } from 'node:child_process';
import { dirname, join } from 'node:path';
import { type MessagePort, parentPort, resourceLimits, Worker, workerData } from 'node:worker_threads';

if (parentPort === null) runThread();
else relay(parentPort);

function relay(port: MessagePort): void {
  const child = fork(__filename, {
    execPath: join(dirname(__filename), 'runtime/bin/node'),
    execArgv: [],
    serialization: 'advanced',
  });
  child.send({ workerData, resourceLimits });
  port.on('message', (request) => child.send(request));
  child.on('message', (reply) => port.postMessage(reply));
  child.on('exit', () => port.close());
}

function runThread(): void {
  // The next agent opens the same journals, so this process must not outlive a killed one.
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
  process.once('message', (options: object) => {
    const thread = new Worker(join(dirname(__filename), 'farm-mfs.cjs'), options);
    process.on('message', (request) => thread.postMessage(request));
    thread.on('message', (reply) => process.send?.(reply));
    thread.on('exit', (status) => process.exit(status));
  });
}
