// Takes and frees the locks of jobs that are away, as real locks on the files of this home, so that every program sees them.
// The list of holders is on a tmpfs and the locks are the keeper's, so both outlive the agent.

import { randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Log } from '../../../base/log.ts';
import { type LockOutcome, locksMax, type Passing, withDigits } from '../../../cluster/messages/locks.ts';
import { fileNumberIn } from '../../../nfs/handles.ts';
import { extentOf, type Range, rangeOf, within } from '../../../nlm/byte-ranges.ts';
import type { Located } from '../../mfs/local-exports.ts';
import { jsonIn, replaceFile } from '../job/kept-file.ts';
import {
  type Asked,
  changed,
  conflictIn,
  type Holder,
  isAsker,
  isWhole,
  type KeptFile,
  kindOf,
  pieces,
  readKeptFiles,
  wholeFile,
  wholeKind,
} from './holders.ts';
import { type Keeper, reachKeeper } from './keeper.ts';
import { queues } from './queues.ts';

export interface KeptLocksOptions {
  /** A directory on a tmpfs, for root only. */
  readonly directory: string;
  /** A cgroup that outlives the agent. */
  readonly cgroup: string;
  /** Finds the file that has a handle; undefined if it is gone. */
  readonly locate: (handle: Buffer) => Promise<Located | undefined>;
  readonly log: Log;
}

/** Number of moves from this home whose descriptors are remembered for their heirs. */
const loansMax = 64;

/** Each method throws if the keeper or the files cannot be reached, and may then be retried. */
export class KeptLocks {
  private readonly options: KeptLocksOptions;
  private readonly statePath: string;
  private files: readonly KeptFile[];
  private readonly loans = new Map<string, Passing['own']>();
  private readonly queue = queues();
  private connection: Keeper | undefined;

  constructor(options: KeptLocksOptions) {
    this.options = options;
    mkdirSync(options.directory, { recursive: true, mode: 0o700 });
    this.statePath = join(options.directory, 'locks.json');
    this.files = jsonIn(this.statePath, readKeptFiles)?.files ?? [];
  }

  holders(): readonly Holder[] {
    return this.files.flatMap((file) => file.holders);
  }

  act(asked: Asked): Promise<LockOutcome> {
    return this.withKeeper((keeper) => this.handleRequest(keeper, asked));
  }

  /** Notes that the heir of a job on `node` may take the job's locks. */
  pass(node: number, { heir, kept, own }: Passing): Promise<void> {
    return this.withKeeper(async () => {
      const has = (handle: string, each: Holder) =>
        kept.some(
          ({ root, file, start }) =>
            each.node === node &&
            each.root === root &&
            file === fileNumberIn(Buffer.from(handle, 'hex')) &&
            within(each.ranges, { start, end: start })[0]?.exclusive,
        );
      this.save(this.files.map((file) => ({ ...file, holders: file.holders.map((each) => (has(file.handle, each) ? { ...each, heir } : each)) })));
      if (own.length > 0) this.loans.set(heir, own);
      for (const old of [...this.loans.keys()].slice(0, -loansMax)) this.loans.delete(old);
    });
  }

  /** Frees all locks of the holders that `isGone` selects. */
  free(isGone: (holder: Holder) => boolean): Promise<void> {
    return this.withKeeper(async (keeper) => {
      for (const file of this.files.filter((each) => each.holders.some(isGone))) {
        const left = file.holders.filter((each) => !isGone(each));
        await this.setHolders(keeper, file, left, wholeFile);
      }
    });
  }

  close(): void {
    this.connection?.close();
  }

  private save(next: readonly KeptFile[]): void {
    replaceFile(this.statePath, JSON.stringify(withDigits({ files: next })));
    this.files = next;
  }

  /** Connects to the keeper, and makes its files and the list the same. */
  private async connect(): Promise<Keeper> {
    this.connection = await reachKeeper(join(this.options.directory, 'keeper'), this.options.cgroup);
    const [, ...open] = await this.connection.order('list');
    for (const name of open) if (!this.files.some((file) => file.name === name)) await this.connection.order('close', name);
    const left = this.files.filter(({ name }) => open.includes(name));
    if (left.length < this.files.length) this.options.log('error', 'locks.lost', { files: this.files.length - left.length });
    this.save(left);
    return this.connection;
  }

  /** Runs work with the keeper, one at a time. Work that fails may be half done, so the next work connects anew. */
  private withKeeper<Value>(work: (keeper: Keeper) => Promise<Value>): Promise<Value> {
    return this.queue('', async () => {
      try {
        return await work(this.connection?.isConnected === true ? this.connection : await this.connect());
      } catch (error) {
        this.connection?.close();
        throw error;
      }
    });
  }

  private outcomeOf([word, ...more]: readonly string[]): LockOutcome {
    if (word === 'failed') this.options.log('warn', 'locks.failed', { reason: more.join(' ') });
    return { outcome: word === 'ok' ? 'granted' : word === 'busy' ? 'denied' : word === 'stale' ? 'stale' : 'failed' };
  }

  /** Returns the job's own open file, if the asker is the next copy of a job that has this flock at home. */
  private async borrowFile(keeper: Keeper, asked: Asked): Promise<KeptFile | undefined> {
    const { handle, root, act, exclusive } = asked;
    if (act !== 'lock' || !exclusive || !isWhole(asked)) return undefined;
    const known = this.files.find((file) => file.handle === handle && file.calls === 'flock' && file.holders.some(({ heir }) => heir === root));
    const lent = this.loans.get(root);
    if (known !== undefined || lent === undefined) return known;
    const [name, found] = [randomUUID(), await this.options.locate(Buffer.from(handle, 'hex'))];
    if (found === undefined) return undefined;
    for (const { pid, fd } of lent) {
      const [word] = await keeper.order('borrow', name, found.identity, pid, fd);
      if (word === 'ok') return { name, handle, calls: 'flock', holders: [] };
    }
    return undefined;
  }

  /** Returns the open file that has the asker's locks, or will have them; or the reason why there is none. */
  private async fileFor(keeper: Keeper, asked: Asked): Promise<KeptFile | LockOutcome> {
    const { handle } = asked;
    const same = this.files.filter((file) => file.handle === handle);
    const own = same.find((file) => file.holders.some((each) => isAsker(each, asked)));
    const known = own ?? (await this.borrowFile(keeper, asked)) ?? same.find(({ calls }) => calls !== 'flock');
    if (known !== undefined) return known;
    const [name, found] = [randomUUID(), await this.options.locate(Buffer.from(handle, 'hex'))];
    if (found === undefined) return { outcome: 'stale' };
    const path = Buffer.from(found.path, 'latin1').toString('hex');
    const opened = this.outcomeOf(await keeper.order('open', name, found.identity, path, isWhole(asked) ? 'whole' : 'part'));
    return opened.outcome === 'granted' ? { name, handle, calls: found.hasOneKindOfLock ? 'either' : 'both', holders: [] } : opened;
  }

  /** Changes the real locks in `range` to those that the holders `next` need. A change that is refused leaves them as they were. */
  private async relock(keeper: Keeper, { name, calls, holders: before }: KeptFile, next: readonly Holder[], range: Range): Promise<LockOutcome> {
    const whole = async (holders: readonly Holder[]) => this.outcomeOf(await keeper.order('whole', name, wholeKind(holders)));
    const isFlocked = calls !== 'either' && wholeKind(next) !== wholeKind(before);
    let result: LockOutcome = isFlocked ? await whole(next) : { outcome: 'granted' };
    for (const piece of calls === 'flock' ? [] : pieces(next, range)) {
      if (result.outcome !== 'granted') break;
      const { offset, length } = extentOf(piece);
      result = this.outcomeOf(await keeper.order('range', name, piece.kind, offset, length));
    }
    if (result.outcome !== 'granted' && isFlocked) await whole(before);
    return result;
  }

  /** Gives a file other holders, if its real locks can be changed accordingly. A file without holders is closed, which frees all. */
  private async setHolders(keeper: Keeper, file: KeptFile, next: readonly Holder[], range: Range): Promise<LockOutcome> {
    const result: LockOutcome = next.length === 0 ? { outcome: 'granted' } : await this.relock(keeper, file, next, range);
    const holders = result.outcome === 'granted' ? next : file.holders;
    if (holders !== file.holders) this.save([...this.files.filter((each) => each !== file), ...(holders.length === 0 ? [] : [{ ...file, holders }])]);
    if (holders.length === 0) await keeper.order('close', file.name);
    return result;
  }

  private async testLock(keeper: Keeper, file: KeptFile, asked: Asked): Promise<LockOutcome> {
    const { offset, length } = extentOf(asked);
    const said = await keeper.order('test', file.name, kindOf(asked), offset, length);
    if (file.holders.length === 0) await keeper.order('close', file.name);
    const [word, kind, start = '0', bytes = '0'] = said;
    const range = word === 'busy' ? rangeOf({ offset: BigInt(start), length: BigInt(bytes) }) : undefined;
    return range === undefined ? this.outcomeOf(said) : { outcome: 'denied', conflict: { ...range, exclusive: kind === '1' } };
  }

  private async handleRequest(keeper: Keeper, asked: Asked): Promise<LockOutcome> {
    const all = this.files.flatMap((file) => (file.handle === asked.handle ? file.holders : []));
    if (asked.act === 'unlock' && !all.some((each) => isAsker(each, asked))) return { outcome: 'granted' };
    const conflict = asked.act === 'unlock' ? undefined : conflictIn(all, asked);
    if (conflict !== undefined) return { outcome: 'denied', conflict };
    // An unlock in the middle of a range makes two.
    const isFull = this.holders().reduce((sum, { ranges }) => sum + ranges.length, 0) + (asked.act === 'lock' ? 2 : 1) > locksMax;
    if (isFull && asked.act !== 'test' && !(asked.act === 'unlock' && isWhole(asked))) return this.outcomeOf(['failed', `jobs have ${locksMax} locks already`]);
    const file = await this.fileFor(keeper, asked);
    if ('outcome' in file) return file;
    return asked.act === 'test' ? this.testLock(keeper, file, asked) : this.setHolders(keeper, file, changed(file.holders, asked), asked);
  }
}
