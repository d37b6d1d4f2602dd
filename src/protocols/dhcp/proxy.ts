// Composes the replies of a proxyDHCP service and of a PXE boot server: PXE 2.1 sections 2.2.3 and 3.
// The messages are as EDK2, iPXE and the ROMs of PCs send them:
//
//   client                       DHCP server            farm, which gives no addresses
//     | DISCOVER, PXEClient  -------->|------------------->| 67
//     |<------------- OFFER, address |<-- OFFER, no address| file and siaddr, 60
//     | REQUEST / ACK  <------------->|                    | (silent)
//     | REQUEST with its new address --------------------->| 4011, from 68 or 4011
//     |<------------------------------------ ACK with file |
import { type Ipv4, ipv4Any } from '../../base/addresses.ts';
import { fileField, httpClass, pxeClass, pxeOptions, usableName } from './boot-options.ts';
import { type BoundedOptions, boundedOptions, copyOption, putOption } from './bounded-options.ts';
import type { BootFile } from './callbacks.ts';
import type { LocatedRequest } from './exchange.ts';
import { addressesValue, option, subOptions, textValue } from './options.ts';
import { broadcastFlag, type DhcpPacket, maxFileNameBytes } from './packet.ts';
import type { BootClient } from './pxe.ts';
import { ackValue, baseReply, type ComposedReply, offerValue } from './reply.ts';

/** PXE_BOOT_ITEM (PXE 2.1 table 2-1): the menu item that a client asks a boot server for. */
const bootItem = 71;

/** PXE ROMs, iPXE and UEFI HTTP boot accept an offer without an address; other clients do not. */
export function acceptsProxyOffer(client: BootClient): boolean {
  return client.pxe || client.http;
}

/**
 * UEFI gets no discovery control and queries port 4011, as with dnsmasq and pixiecore, because EDK2 before 2017 drops a
 * proxy offer that has it (PxeBcCacheDhcp4Offer). BIOS ROMs boot from the offer and do not need port 4011.
 */
function usesBootServer(client: BootClient): boolean {
  return client.loader === 'rom' && client.pxe && client.firmware.startsWith('efi');
}

/**
 * Builds the offer on port 67. Ignores a relay's server identifier override (RFC 5107), because EDK2 queries that
 * address on port 4011.
 */
export function composeProxyOffer(
  { request, client, context: { server } }: LocatedRequest,
  bootFile: BootFile,
): ComposedReply {
  const into = bootReply(request, client, server, bootFile, offerValue);
  if (client.loader === 'rom' && client.pxe && !usesBootServer(client))
    putOption(into, option.vendorSpecific, pxeOptions(client));
  return {
    omitted: into.omitted,
    packet: {
      ...header(request, client, bootFile),
      // EDK2 queries siaddr on port 4011, so it must be this server.
      siaddr: bootFile.kind === 'tftp' && !usesBootServer(client) ? bootFile.server : server,
      // The client has no address, so a relay must broadcast the offer too.
      flags: request.flags | broadcastFlag,
      options: into.options,
    },
  };
}

/** Builds the ACK on port 4011, echoing the requested boot item (there is only one). */
export function composeBootServerAck(
  { request, client, context: { server } }: LocatedRequest,
  bootFile: BootFile,
): ComposedReply {
  const into = bootReply(request, client, server, bootFile, ackValue);
  const item = subOptions(request.options.get(option.vendorSpecific) ?? Buffer.alloc(0)).get(bootItem);
  if (item?.length === 4) putOption(into, option.vendorSpecific, Buffer.from([bootItem, 4, ...item, 255]));
  else if (client.loader === 'rom' && !usesBootServer(client))
    putOption(into, option.vendorSpecific, pxeOptions(client));
  const requested = request.options.get(option.parameterRequestList);
  if (requested?.includes(option.bootFileName) === true)
    putOption(into, option.bootFileName, usableName(client, bootFile));
  if (requested?.includes(option.tftpServerName) === true && bootFile.kind === 'tftp')
    putOption(into, option.tftpServerName, textValue(bootFile.server));
  return {
    omitted: into.omitted,
    packet: {
      ...header(request, client, bootFile),
      ciaddr: request.ciaddr,
      siaddr: bootFile.kind === 'tftp' ? bootFile.server : server,
      options: into.options,
    },
  };
}

function header(request: DhcpPacket, client: BootClient, bootFile: BootFile): DhcpPacket {
  return { ...baseReply(request), yiaddr: ipv4Any, file: fileField(usableName(client, bootFile)) };
}

/** Returns the options common to both replies. */
function bootReply(
  request: DhcpPacket,
  client: BootClient,
  server: Ipv4,
  bootFile: BootFile,
  type: Buffer,
): BoundedOptions {
  const options = new Map<number, Buffer>([
    [option.messageType, type],
    [option.serverIdentifier, addressesValue([server])],
    [option.vendorClass, client.http ? httpClass : pxeClass],
  ]);
  copyOption(options, request.options, option.relayAgentInformation);
  const into = boundedOptions(options, request, client);
  const name = usableName(client, bootFile);
  if (name !== undefined && (bootFile.kind === 'url' || name.length > maxFileNameBytes))
    putOption(into, option.bootFileName, name);
  putOption(into, option.clientUuid, request.options.get(option.clientUuid));
  putOption(into, option.clientIdentifier, request.options.get(option.clientIdentifier));
  return into;
}
