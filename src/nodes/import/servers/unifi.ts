// Reads the clients of a UniFi Network controller from the JSON of its APIs: `rest/user`, `stat/sta` and `clients`.
import { FarmError } from '../../../base/errors.ts';
import { leaveOutDisabled } from '../disabled.ts';
import { type Imported, type IsFarmAddress, MachineList } from '../imported.ts';
import { jsonRecords, type ListedRecord } from '../records.ts';
import { addLeases, type Lease } from './leases.ts';

export const unifiSignature = /"(?:use_fixedip|is_wired|usergroup_id|connectedAt|uplinkDeviceId)"\s*:|"api\.err\.\w/;

export function importUnifi(text: string, source: string, _included: unknown, fits: IsFarmAddress): Imported {
  const [, error] = /"msg"\s*:\s*"(api\.err\.\w{1,64})"/.exec(text) ?? [];
  if (error !== undefined) {
    const hint = "log in to the console in the same browser, check the site's name in the address, and save it again";
    throw new FarmError('import.invalid', `${source} has no clients, but the error ${error}`, hint);
  }
  const list = new MachineList('leases');
  const records = jsonRecords(text, source);
  const total = Number(/"totalCount"\s*:\s*(\d+)/.exec(text)?.[1]);
  if (total > records.length)
    list.ignored.push(
      `${source}: ${total - records.length} clients on other pages; ask for them with offset and limit`,
    );
  addLeases(
    list,
    records.flatMap((record) => leaseOf(list, record, `${source}:${record.line}`) ?? []),
    fits,
  );
  return list;
}

function leaseOf(list: MachineList, { fields }: ListedRecord, place: string): Lease | undefined {
  const values = new Map(fields.filter(([, value]) => value !== ''));
  const mac = values.get('mac') ?? values.get('macAddress');
  // The administrator gives the `name`. Without one, the newer API makes it of the host name and the MAC address's end.
  const name = values.get('name')?.replace(/ [0-9a-f]{2}:[0-9a-f]{2}$/, '') ?? values.get('hostname');
  const machine = name ?? mac ?? 'a client';
  if (leaveOutDisabled(list, fields, place, machine)) return undefined;
  if (values.get('is_wired') === 'false' || values.get('type') === 'WIRELESS') {
    list.ignored.push(`${place}: ${machine}, which is on Wi-Fi, and nodes boot by cable`);
    return undefined;
  }
  // The controller keeps a fixed address that is no longer in use.
  const fixed = values.get('use_fixedip') === 'false' ? undefined : values.get('fixed_ip');
  const address = fixed ?? values.get('ip') ?? values.get('ipAddress');
  return {
    place,
    rank: Number(fixed !== undefined),
    mac,
    address,
    name: name === mac ? undefined : name,
    clientId: undefined,
  };
}
