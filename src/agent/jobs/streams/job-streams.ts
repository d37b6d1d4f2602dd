// Holds the state that the parts of a job's streams share at the node where the job runs.

import { FarmError } from '../../../base/errors.ts';
import type { StreamPositions } from '../../../cluster/messages/luggage.ts';
import type { Channel } from '../../../cluster/messages/stream-frames.ts';
import type { Attach, RunningJob } from '../job/types.ts';
import type { EndpointOptions } from './endpoint.ts';
import { Endpoint } from './endpoint.ts';

/**
 * `running`: bytes flow. `detached`: the job is frozen for a move, and its streams go on at the next node. `over`: this node has nothing more to send or to
 * receive.
 */
type Stage = 'running' | 'detached' | 'over';

const nowhere: StreamPositions = { input: 0, inputEnded: false, output: 0, errors: 0 };

export class JobStreams {
  readonly job: RunningJob;
  readonly endpoint: Endpoint;
  stage: Stage = 'running';
  /** True once the home has said that the job's input ends. */
  inputEnded: boolean;
  /** True once all processes of the job are gone. */
  jobEnded = false;
  /** False while only the home knows how far the streams are, because the previous agent of this node was killed. */
  isSure: boolean;
  /** Called when the home has acknowledged something. */
  progress = (): void => {};

  /**
   * Begins the streams at zero, where a move left them, or where the previous agent did. An agent that ended in order has kept their whole state. An agent
   * that was killed has left only a note, and the job's home has newer numbers.
   */
  constructor(job: RunningJob, from: Parameters<Attach>[1], optionsAt: (at: StreamPositions) => EndpointOptions) {
    const left = from === 'found' ? job.notes.left() : undefined;
    const before = left?.kind === 'whole' ? left.state : undefined;
    const at = (from === 'found' ? left?.kind === 'noted' && left.at : from) || nowhere;
    this.job = job;
    this.inputEnded = before?.receives.input?.isEnded ?? at.inputEnded;
    this.isSure = before?.isSure ?? from !== 'found';
    this.endpoint = new Endpoint(optionsAt(at), before);
  }

  /** A method, because TypeScript would assume that a property stays the same during an `await`. */
  isIn(stage: Stage): boolean {
    return this.stage === stage;
  }

  /** Returns how far each stream is, without bytes that are still on their way to the job or to its home. */
  confirmed(): Readonly<Record<Channel, number>> {
    const sent = (channel: Channel) => this.endpoint.sending(channel).base;
    const used = (channel: Channel) => this.endpoint.receiving(channel).used;
    return { input: used('input'), control: used('control'), output: sent('output'), errors: sent('errors'), events: sent('events') };
  }

  /** Returns how far each stream is for the job, which is where the next node or the next agent goes on. Output counts as soon as it was read from the job. */
  positions(): StreamPositions {
    const read = (channel: Channel) => this.endpoint.sending(channel).position;
    const { input, control } = this.confirmed();
    return { input, inputEnded: this.inputEnded, output: read('output'), errors: read('errors'), control, events: read('events') };
  }

  /** Writes the positions down for the next agent, in case this agent is killed. */
  note(): void {
    this.job.notes.note(() => this.positions());
  }

  /** Settles when the home has made `isThere` true. Throws `FarmError` `job.streams` after `patience` milliseconds. Only one call may wait at a time. */
  async until(isThere: () => boolean, patience: number): Promise<void> {
    if (isThere()) return;
    const { id, home } = this.job.spec;
    let late: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve, reject) => {
      const why = `the job ${id} cannot move now: its home, node ${home}, does not take what it has written`;
      late = setTimeout(() => reject(new FarmError('job.streams', why, 'is its home reachable? mosctl status')), patience);
      this.progress = () => isThere() && resolve();
    }).finally(() => clearTimeout(late));
  }
}
