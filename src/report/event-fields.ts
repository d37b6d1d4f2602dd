// Lists the log events that describe a boot, and those of their fields that a report may have.
import type { Fields } from '../base/log.ts';

const maxTextLength = 300;

const dhcp = ['asked', 'client', 'address', 'file', 'relay', 'otherServer', 'route', 'omitted', 'reason', 'detail'];
const tftp = ['file', 'bytes', 'seconds', 'blksize', 'window', 'retransmits', 'confirmed', 'reason'];

export const bootEventFields: ReadonlyMap<string, readonly string[]> = new Map([
  ['dhcp.offer', dhcp],
  ['dhcp.ack', dhcp],
  ['dhcp.nak', dhcp],
  ['dhcp.proxy-offer', dhcp],
  ['dhcp.boot-server', dhcp],
  ['dhcp.other-server', dhcp],
  ['dhcp.decline', dhcp],
  ['dhcp.ignore', dhcp],
  ['bootp.reply', dhcp],
  ['dhcp.send-failed', ['reason']],
  ['tftp.done', tftp],
  ['tftp.missing', tftp],
  ['tftp.failed', tftp],
  ['http.done', ['method', 'path', 'status', 'bytes', 'seconds', 'aborted', 'reason']],
  ['http.failed', ['method', 'path', 'reason']],
  ['nfs.mount', ['path']],
  ['nfs.refused', ['path', 'reason']],
  ['boot.stuck', ['cause', 'reason']],
  ['loader.not-started', ['reason']],
  ['initramfs.whole', ['reason']],
  ['node.stage', ['stage', 'detail']],
  ['node.address-taken', ['address', 'mac']],
  ['node.readdressed', ['from', 'to']],
  ['node.not-readdressed', ['address', 'reason']],
]);

/** Returns the listed fields of a boot event, and undefined for any other event. */
export function allowedFields(event: string, fields: Fields): Record<string, string | number | boolean> | undefined {
  const names = bootEventFields.get(event);
  if (names === undefined) return undefined;
  const allowed: Record<string, string | number | boolean> = {};
  for (const name of names) {
    const value = fields[name];
    if (typeof value === 'number' || typeof value === 'boolean') allowed[name] = value;
    else if (typeof value === 'string' && value !== '') allowed[name] = value.slice(0, maxTextLength);
  }
  return allowed;
}
