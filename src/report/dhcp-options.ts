// Describes the options of a DHCP request (RFC 2132, RFC 4578). Only those that tell the kind of firmware keep their
// value. The others may hold a host name, or a serial number as Dell's option 97 does, and keep only their length.
import { option, subOptions } from '../protocols/dhcp/options.ts';
import { broadcastFlag, type DhcpPacket } from '../protocols/dhcp/packet.ts';
import { type BootClient, isInitramfs } from '../protocols/dhcp/pxe.ts';

const networkInterfaceOption = 94;
/** In iPXE's option 175: the bus type, and the NIC's vendor and device id. */
const ipxeBusIdTag = 177;
const maxShownOptions = 32;
const maxListLength = 80;

const vendorClassPattern =
  /^((PXE|HTTP)Client(:Arch:\d{5}(:UNDI:\d{6})?)?|Etherboot(-\d\.\d{1,2})?|U-Boot(\.armv\d)?|farm-(initramfs|medium))$/i;

/** Each returns undefined for a value that does not have the expected form. */
const describers: ReadonlyMap<number, (value: Buffer, client: BootClient) => string | undefined> = new Map([
  [option.parameterRequestList, (value: Buffer) => value.subarray(0, maxListLength).join(',')],
  [option.maximumMessageSize, (value) => (value.length === 2 ? String(value.readUInt16BE()) : undefined)],
  [option.vendorClass, (_, { vendorClass = '' }) => (vendorClassPattern.test(vendorClass) ? vendorClass : undefined)],
  [option.userClass, (value) => /^.?([ig]PXE)$/s.exec(value.toString('latin1'))?.[1]],
  [option.clientArchitecture, (_, { architectures }) => architectures.slice(0, maxListLength).join(',') || undefined],
  [networkInterfaceOption, (value) => (value.length === 3 ? value.join('.') : undefined)],
  [option.ipxe, describeIpxe],
]);

/** These differ between the DISCOVER and the REQUEST of one client. */
const exchangeOptions: readonly number[] = [option.messageType, option.requestedAddress, option.serverIdentifier];

/** Returns a text for each option, by its code, and for `client` and `broadcast`. */
export function describeOptions({ options, flags }: DhcpPacket, client: BootClient): Record<string, string | boolean> {
  const described: Record<string, string | boolean> = {
    client: isInitramfs(client) ? 'initramfs' : `${client.firmware}/${client.bootp ? 'bootp' : client.loader}`,
    broadcast: (flags & broadcastFlag) !== 0,
  };
  for (const [code, value] of [...options].slice(0, maxShownOptions)) {
    if (!exchangeOptions.includes(code))
      described[code] = describers.get(code)?.(value, client) ?? `(${value.length} bytes)`;
  }
  return described;
}

function describeIpxe(value: Buffer, { loader, ipxeVersion = '', features }: BootClient): string | undefined {
  if (loader !== 'ipxe') return undefined;
  const bus = subOptions(value).get(ipxeBusIdTag);
  return [
    ...(/^\d+\.\d+\.\d+$/.test(ipxeVersion) ? [`version ${ipxeVersion}`] : []),
    ...(bus?.length === 5 ? [`NIC ${bus.toString('hex', 1, 3)}:${bus.toString('hex', 3, 5)}`] : []),
    ...features,
  ].join(', ');
}
