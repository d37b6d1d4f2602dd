// Holds what is switched off in each room, stores it in state/switches.json, and gives each node its state.
import { join } from 'node:path';
import * as z from 'zod';
import { errorMessage, FarmError, unlessError } from '../../base/errors.ts';
import { readState } from '../../base/files/read-input.ts';
import { readJson } from '../../base/json/read.ts';
import { parser } from '../../base/json/schemas.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { Node, Room } from '../../config/farm.ts';
import { nodesIn, roomNamed } from '../../config/rooms.ts';
import { runInWorker } from '../../host/workers/run-in-worker.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import type { ServerContext } from '../../server/feature-server.ts';
import { printersOf } from '../school/printers.ts';
import { noInternetLines, teacherLine, teacherUids } from './firewall-lines.ts';
import { NodeStates } from './node-states.ts';
import type { SwitchRequest } from './requests.ts';
import { type Block, blockSchema, defaultMinutes, type Switches } from './schemas.ts';

/** How long the answer to a change waits for the nodes. */
const confirmTimeoutMs = 5000;

const readBlocks = parser(() => z.array(blockSchema));

export class Switchboard {
  readonly states: NodeStates;
  private readonly context: ServerContext;
  private readonly file: string;
  private readonly writes = new SerialQueue();
  /** With those that have expired since the last change. */
  private stored: readonly Block[] = [];

  constructor(context: ServerContext) {
    this.context = context;
    this.file = join(stateDirectory(context.live.directory), 'switches.json');
    this.states = new NodeStates(context.live, context.clock, (node) => this.linesFor(node));
  }

  /** A damaged file costs one lesson its switch, and must not keep the server from starting. */
  load(): void {
    try {
      this.stored = readJson(unlessError(['ENOENT'], () => readState(this.file)) ?? '[]', readBlocks);
    } catch (error) {
      this.context.log('error', 'switch.unread', { file: this.file, reason: errorMessage(error) });
    }
  }

  blocks(room?: string): readonly Block[] {
    const now = this.context.clock.now();
    return this.stored.filter((block) => block.until > now && block.room === (room ?? block.room));
  }

  /** Throws `FarmError` `room.unknown`, `switch.no-class`, `switch.unstored`. */
  async answer({ room: name, change }: SwitchRequest): Promise<Switches> {
    const room = roomNamed(this.context.live.published.farm, name);
    if (change !== undefined) await this.change(room.name, change);
    return this.view(room, this.context.status());
  }

  view(room: Room, status: FarmStatus): Switches {
    const { farm } = this.context.live.published;
    const blocks = [...this.blocks(room.name)];
    return {
      room: room.name,
      hasPrinter: printersOf(farm, room).length > 0,
      blocks,
      ...this.states.confirmations(nodesIn(farm, room.name), status, blocks.length > 0),
    };
  }

  async close(): Promise<void> {
    this.states.close();
    await this.writes.drained();
  }

  private async change(room: string, change: NonNullable<SwitchRequest['change']>): Promise<void> {
    const { live, clock, log } = this.context;
    const { farm } = live.published;
    const { what, on, minutes = defaultMinutes, sites = [], by } = change;
    if (farm.classes.length === 0)
      throw new FarmError(
        'switch.no-class',
        'this farm has no class, so its PCs do not follow the switches',
        'import a class list with farm user import, and then restart the PCs',
      );
    const others = this.blocks().filter((block) => block.room !== room || block.what !== what);
    const until = Math.round(clock.now() + minutes * 60_000);
    this.stored = on ? others : [...others, { room, what, sites: what === 'internet' ? sites : [], by, until }];
    log('info', 'switch.set', { room, what, on, by, minutes: on ? undefined : minutes });
    // The nodes do not wait for the disk.
    this.states.refresh();
    await Promise.all([this.store(), this.states.answered(nodesIn(farm, room), confirmTimeoutMs)]);
  }

  private async store(): Promise<void> {
    try {
      await this.writes.run(() => runInWorker('replaceFile', { path: this.file, text: JSON.stringify(this.stored) }));
    } catch (error) {
      const message = `the switch is set, but a restart of the server would undo that: ${errorMessage(error)}`;
      throw new FarmError('switch.unstored', message, "free some space on the server's disk", error);
    }
  }

  private linesFor(node: Node): readonly string[] {
    const { live, bootTracker } = this.context;
    const { farm } = live.published;
    // CUPS believes any user's name, so printing is closed for a whole PC, unless a teacher sits there.
    const hasTeacher = () => bootTracker.reportOf(node.name)?.people.some((uid) => teacherUids(farm).includes(uid));
    const lines = this.blocks(node.room.name).flatMap(({ what, sites, until }) => {
      const end = `${what}-until ${Math.round(until / 1000)}`;
      if (what === 'internet') return [...noInternetLines(farm, node, sites), end];
      return hasTeacher() ? [] : ['printing off', end];
    });
    return lines.length === 0 ? [] : [teacherLine(farm), ...lines];
  }
}
