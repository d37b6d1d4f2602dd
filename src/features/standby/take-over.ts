// Makes a standby the server. It only renames and appends, so its time does not depend on the size of the farm.

import { chownSync, existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isScalar, parseDocument } from 'yaml';
import type { Clock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import { chownToDirectoryOwner } from '../../base/files/owner.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { encodeLossless } from '../../base/lossless-text.ts';
import { openArp } from '../../base/network/arp.ts';
import { editableText, loadFarm } from '../../config/config.ts';
import { configFile, locksJournal, stateDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import { type ServerAddress, serverAddresses } from '../../host/server-addresses.ts';
import { migrate } from '../../migrations/migrate.ts';
import { MonitoredRecord, readMonitoredEntry } from '../../protocols/nlm/monitored.ts';
import { openCheckedJournal } from '../../vfs/checked-journal.ts';
import { carrierOf, onOwnNics } from './addresses.ts';
import { detachStandby, standbyFile, supersededFile, termFile } from './records.ts';
import { type Copy, StandbyStore } from './store.ts';

/** The number of probes, each of which takes half a second. */
const probeCount = 4;

/**
 * Leaves a farm directory that `farm serve` can serve, and returns the time of its state. A former server takes its own
 * files back, which have no such time. Throws `FarmError` `standby.*` and `format.unknown`.
 */
export async function takeOver(directory: string, clock: Clock): Promise<number | undefined> {
  const store = new StandbyStore(directory);
  if (store.hasFarm) return takeBack(directory, clock);
  completeCopy(store); // without a copy, there may be no directory for the lock
  const first = await store.exclusively(() => migratedCopy(store));
  const wanted = serverAddresses(loadFarm(store.slotPath(first.slot)));
  await refuseWhileAnswered(await onOwnNics(wanted));
  const { slot, time, takenAs } = await store.exclusively(() => {
    const copy = migratedCopy(store);
    const taken = { ...copy, takenAs: copy.takenAs ?? nextTerm(copy.term, clock) };
    store.copy.write(taken);
    return taken;
  });
  const copy = store.slotPath(slot);
  await useOwnNics(copy);
  // An interrupted take-over may have moved the state already, after preparing it.
  if (existsSync(stateDirectory(copy))) {
    await beginTerm(loadFarm(copy), takenAs, time, clock);
    const { uid, gid } = statSync(stateDirectory(copy));
    chownSync(directory, uid, gid); // the user that ran the server
  }
  store.promote(slot);
  return time;
}

/** farm may have been upgraded since the last sync, and an interrupted take-over may have moved the state. */
function migratedCopy(store: StandbyStore): Copy {
  const copy = completeCopy(store);
  const path = store.slotPath(copy.slot);
  if (existsSync(stateDirectory(path))) migrate(path);
  return copy;
}

function completeCopy(store: StandbyStore): Copy {
  const copy = store.copy.read();
  if (copy !== undefined) return copy;
  throw new FarmError('standby.none', `${store.farm} has no copy yet`, 'on the server, run: farm standby sync');
}

/** The clock separates two standbys of one server. */
function nextTerm(term: number, clock: Clock): number {
  return Math.max(term + 1, Math.round(clock.now()));
}

async function takeBack(directory: string, clock: Clock): Promise<undefined> {
  const superseded = supersededFile(directory).read();
  if (superseded === undefined)
    throw new FarmError('standby.none', 'this machine is the server, not a standby', 'start it: farm serve');
  const farm = loadFarm(directory);
  await refuseWhileAnswered(serverAddresses(farm));
  await beginTerm(farm, nextTerm(superseded.term, clock), standbyFile(directory).read()?.copyTime ?? 0, clock);
  return undefined;
}

async function refuseWhileAnswered(addresses: readonly ServerAddress[]): Promise<void> {
  await Promise.all(addresses.map(refuseIfAnswered));
}

async function refuseIfAnswered({ nic, address }: ServerAddress): Promise<void> {
  let failure: FarmError | undefined;
  const onLost = (error: FarmError): void => {
    failure = error;
  };
  const prober = openArp({ interface: nic, onOpen: () => {}, onLost });
  try {
    await prober.tried;
    for (let probe = 0; probe < probeCount; probe++) {
      const verdict = await prober.probe(address);
      if (verdict.kind === 'answered') {
        const hint = 'switch the server off or pull its network cable, and run this again';
        throw new FarmError('standby.answered', `the server still answers: ${verdict.by} has ${address}`, hint);
      }
      if (verdict.kind === 'unknown' || carrierOf(nic) === undefined)
        throw (
          failure ??
          new FarmError(
            'standby.nic',
            `${nic} has no link, so the server may still run`,
            'plug in the network cable, and run this again',
          )
        );
    }
  } finally {
    await prober.close();
  }
}

/** Writes this machine's names of the NICs into the copy's farm.yaml. */
async function useOwnNics(copy: string): Promise<void> {
  const path = join(copy, configFile);
  const before = serverAddresses(loadFarm(copy));
  for (const [index, { network, nic }] of (await onOwnNics(before)).entries()) {
    if (nic === before[index]?.nic) continue;
    const text = editableText(readFileSync(path), copy);
    const name = parseDocument(text, { uniqueKeys: false }).getIn(['networks', network, 'interface'], true);
    const [start, end] = (isScalar(name) ? name.range : undefined) ?? [];
    if (start === undefined)
      throw new FarmError('standby.nic', `cannot edit ${path}`, `write \`interface: ${nic}\` in network ${network}`);
    replaceFile(path, encodeLossless(`${text.slice(0, start)}${JSON.stringify(nic)}${text.slice(end)}`));
  }
}

async function beginTerm(farm: Farm, number: number, copyTime: number, clock: Clock): Promise<void> {
  const { directory } = farm;
  await expectReclaims(farm, clock);
  detachStandby(directory);
  termFile(directory).write({ number, takeOver: { time: Math.round(clock.now()), copyTime } });
  supersededFile(directory).remove();
}

/** Any node may have taken a lock since the copy, so all are notified and may reclaim. */
async function expectReclaims(farm: Farm, clock: Clock): Promise<void> {
  const { directory, nodes } = farm;
  const record = new MonitoredRecord();
  const path = locksJournal(directory);
  const dropDamagedLine = (): void => {}; // every node gets an entry anyway
  const journal = openCheckedJournal(path, readMonitoredEntry, (entry) => record.replay(entry), dropDamagedLine);
  try {
    for (const { address: client, network } of nodes)
      if (!record.clients.has(client))
        record.replay({ client, server: trustOf(farm).serverAddress(network), holds: true });
    // Clients ignore a state number that they know, and the old server may have counted on.
    record.replay({ state: Math.floor(clock.now() / 1000) % 2 ** 31 });
    journal.compact(record.entries());
  } finally {
    await journal.close();
  }
  chownToDirectoryOwner(path, stateDirectory(directory));
}
