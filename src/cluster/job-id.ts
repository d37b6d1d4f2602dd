// The id of a job, as all nodes, the server and users write it.
import { type Fields, malformed, text } from '../base/fields.ts';

/**
 * `HOME-PID-START`, which no other job ever has. HOME is the id of the job's home node, PID the process id of the job's deputy there. START has the deputy's
 * start time in clock ticks since the node booted (proc_pid_stat(5)), and six last digits that tell this boot of the node from others.
 */
export type JobId = string;

const idForm = /^\d{1,10}-\d{1,10}-\d{1,20}$/;

export function isJobId(id: string): boolean {
  return idForm.test(id);
}

export function readJobId(from: Fields, name = 'job'): JobId {
  const id = text(from, name);
  if (isJobId(id)) return id;
  throw malformed(name, 'no id of a job');
}

/** Returns the node that was the job's home when the job got this id. */
export function homeOf(id: JobId): number {
  return Number(id.split('-')[0]);
}
