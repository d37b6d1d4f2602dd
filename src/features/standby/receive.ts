// The standby's side of `farm standby init` and `farm standby sync`.
import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { inNetwork } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import { makeDirectory } from '../../base/files/make-directory.ts';
import { fstabPoints, mountPoints, refuseUnmounted } from '../../base/files/mounts.ts';
import { isBelow } from '../../base/files/paths.ts';
import { shellWord } from '../../base/shell.ts';
import { standbyStore } from '../../config/directory.ts';
import { takeLock } from '../../config/edit/config-lock.ts';
import { isServed } from '../../config/edit/control-client.ts';
import { cidrText } from '../../config/farm.ts';
import { type Backup, backupsIn, isPartOf, type Snapshot, snapshots } from '../backup/repository.ts';
import { restic } from '../backup/restic.ts';
import { restoresInPlace, updateCopy } from '../backup/update-copy.ts';
import { dropAddresses, onOwnNics, ownAddresses } from './addresses.ts';
import type { Reply, Request } from './messages.ts';
import { passwordFile, termFile, writePrivateFile } from './records.ts';
import { type Copy, readPassword, StandbyStore } from './store.ts';

/** Pruning rewrites parts of the repository, so it waits for an hour's syncs. */
const maxSnapshots = 24;

/** Throws `FarmError` `standby.*` and `backup.*`. */
export async function receive(directory: string, request: Request, version: string, clock: Clock): Promise<Reply> {
  const time = Math.round(clock.now() - request.ageMs);
  const store = new StandbyStore(directory);
  refuseUnmounted(store.path);
  refuseOtherFarm(store, request);
  const term = ownTerm(store);
  if (term !== undefined && term > request.term) return { role: 'server', term };
  if ((store.copy.read()?.term ?? 0) > request.term)
    throw occupied(
      `${directory} has a copy from a server that took over after this one`,
      `to serve that copy, run on the standby: farm -C ${shellWord(directory)} standby take-over`,
    );
  const notes = request.step === 'prepare' ? await prepare(store, request, clock) : [];
  if (store.hasFarm || store.isRetiring || store.password() === undefined)
    throw new FarmError('standby.none', `${directory} is not a standby`, 'on the server, run: farm standby init HOST');
  if (newerCopy(store, request, false) !== undefined)
    throw occupied(
      `${directory} has a newer copy than the server's own files, which were restored to an earlier state`,
      `to serve that copy, run on the standby: farm -C ${shellWord(directory)} standby take-over; to set ` +
        'it aside, run on the server: farm standby init HOST',
    );
  const takenAs = request.step === 'update' ? await update(store, request, time) : undefined;
  if (takenAs !== undefined) return { role: 'server', term: takenAs };
  const addresses = (await ownAddresses())
    .map(({ address }) => address)
    .filter((address) => request.addresses.some((server) => inNetwork(server, address)));
  return { role: 'standby', version, addresses, notes: [...notes] };
}

/** Returns undefined unless this machine is or was a server, or is becoming one. */
function ownTerm(store: StandbyStore): number | undefined {
  return store.hasFarm ? termFile(store.farm).read()?.number : store.copy.read()?.takenAs;
}

function occupied(message: string, hint = 'move it away, or name another directory: HOST:/DIR'): FarmError {
  return new FarmError('standby.occupied', message, hint);
}

/** The copy may be all that is left of a farm whose server was installed again. */
function refuseOtherFarm(store: StandbyStore, { password }: Request): void {
  const known = store.hasFarm ? readPassword(passwordFile(store.farm)) : (store.password() ?? password);
  if (known !== password) throw occupied(`${store.farm} holds another farm`);
}

async function prepare(store: StandbyStore, request: Request, clock: Clock): Promise<readonly string[]> {
  const { farm } = store;
  const notes: string[] = [];
  await onOwnNics(request.addresses);
  if (!(await restoresInPlace(store.repository)))
    notes.push("the standby's restic is older than 0.17, so each sync restores the whole farm there");
  makeDirectory(farm);
  const wasServer = store.hasFarm || store.isRetiring;
  if (wasServer) await refuseToRetire(store, request);
  else if (store.password() === undefined) await refuseUsedMachine(store, request);
  refuseInnerDisks(store);
  writePrivateFile(store.passwordFile, request.password);
  store.addresses.write({ addresses: request.addresses.map(cidrText) });
  if (wasServer)
    notes.push(`the files that the standby had as a server are kept there, in ${store.retire(clock.now())}`);
  await store.exclusively(() => {
    const newer = newerCopy(store, request, true);
    if (newer !== undefined)
      notes.push(
        `warning: the standby's copy may have newer files than this server, and is kept there, in ${store.setAside(newer)}`,
      );
  });
  await dropAddresses(request.addresses);
  return notes;
}

async function refuseToRetire(store: StandbyStore, { term }: Request): Promise<void> {
  if (ownTerm(store) === term || (await isServed(store.farm)))
    throw occupied(`${store.farm} is the server of this farm`, 'name the other machine, or stop farm serve there');
}

/** Such a disk would move along with the former server's files, or hide the copy's after a take-over. */
function refuseInnerDisks(store: StandbyStore): void {
  const top = realpathSync(store.farm);
  const point = [...mountPoints(), ...fstabPoints()].find(
    (each) => isBelow(each, top) && !isBelow(each, standbyStore(top)),
  );
  if (point !== undefined) throw occupied(`${point} is a mount point`, 'mount that disk elsewhere, also in /etc/fstab');
}

/** Returns the copy if the server's state is older. `ifUnknown` decides for a copy without a count. */
function newerCopy(store: StandbyStore, { term, syncs }: Request, ifUnknown: boolean): Copy | undefined {
  const copy = store.copy.read();
  if (copy === undefined || copy.term !== term || copy.takenAs !== undefined) return undefined;
  return (copy.syncs === undefined ? ifUnknown : copy.syncs > syncs) ? copy : undefined;
}

async function refuseUsedMachine(store: StandbyStore, { addresses }: Request): Promise<void> {
  if (store.farmEntries().length > 0) throw occupied(`${store.farm} is not empty`);
  const shared = (await ownAddresses()).find((own) => addresses.some(({ address }) => address === own.address));
  if (shared !== undefined)
    throw occupied(`the standby has the server's address ${shared.address}`, 'give it an address of its own');
}

/** Restores the backup into the spare copy. Returns this machine's term if it has taken over meanwhile. */
async function update(store: StandbyStore, request: Request, time: number): Promise<number | undefined> {
  using lock = takeLock(join(store.path, 'update-lock'));
  if (lock.holder !== undefined)
    throw new FarmError('standby.busy', `${lock.holder.name} is updating the copy`, lock.holder.hint);
  const { repository } = store;
  const all = await snapshots(repository, undefined);
  const backup = backupsIn(all).find(({ id }) => request.backup !== undefined && id.startsWith(request.backup));
  if (backup === undefined)
    throw new FarmError(
      'restore.absent',
      `${repository.location} does not have the backup that this sync made`,
      'run: farm standby sync',
    );
  const slot = store.copy.read()?.slot === 'a' ? 'b' : 'a';
  const errors = await updateCopy({ repository, backup, onProgress: () => {} }, store.slotPath(slot));
  if (errors.length > 0) {
    const message = `the standby keeps its last copy, since the new one is damaged:\n  ${errors.slice(0, 20).join('\n  ')}`;
    throw new FarmError('restore.damaged', message, `check the disk, and delete ${store.path}/repository`);
  }
  const takenAs = await store.exclusively(() => {
    const term = ownTerm(store);
    if (term === undefined) store.copy.write({ slot, time, term: request.term, syncs: request.syncs });
    return term;
  });
  store.addresses.write({ addresses: request.addresses.map(cidrText) });
  if (all.length > maxSnapshots) await forgetAllBut(store, all, backup);
  return takenAs;
}

async function forgetAllBut(store: StandbyStore, all: readonly Snapshot[], kept: Backup): Promise<void> {
  const others = all.filter((snapshot) => !isPartOf(snapshot, kept)).map(({ id }) => id);
  await restic(store.repository, ['forget', '--quiet', '--prune', ...others]);
}
