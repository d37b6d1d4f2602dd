// Parses and formats DHCP client ids, relay ids and GUIDs for farm.yaml.

/** Reads a client id (option 61): hex digits, or `text:` before text. RFC 2132 9.14 wants two bytes at least. */
export function parseClientId(text: string): Buffer | undefined {
  const bytes = text.startsWith('text:') ? Buffer.from(text.slice(5)) : hexBytes(text.replace(/^hex:/, ''));
  return bytes !== undefined && bytes.length >= 2 && bytes.length <= 255 ? bytes : undefined;
}

/** Reads an id that a relay agent adds in option 82: text, or `hex:` before hex digits. */
export function parseRelayId(text: string): Buffer | undefined {
  const bytes = text.startsWith('hex:') ? hexBytes(text.slice(4)) : Buffer.from(text);
  return bytes !== undefined && bytes.length >= 1 && bytes.length <= 255 ? bytes : undefined;
}

function hexBytes(text: string): Buffer | undefined {
  const digits = text.trim().split(/[:-]/).join('');
  return /^([0-9a-f]{2})+$/i.test(digits) ? Buffer.from(digits, 'hex') : undefined;
}

/**
 * Returns a GUID in lower case with hyphens. Refuses all zeros and all ones, which boards without a GUID send: they
 * would all be one machine.
 */
export function parseUuid(text: string): string | undefined {
  const digits = uuidDigits(text);
  if (!/^[0-9a-f]{32}$/.test(digits) || /^(0{32}|f{32})$/.test(digits)) return undefined;
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}

/**
 * GUIDs that factories gave to many boards, in either order of the first three groups: osquery's
 * kPlaceholderHardwareUUIDList.
 */
const factoryUuids: ReadonlySet<string> = new Set([
  '03000200040005000006000700080009',
  '00020003000400050006000700080009',
  '030201000504070608090a0b0c0d0e0f',
  '000102030405060708090a0b0c0d0e0f',
  '10000000000080000040000000000000',
  '00000010000000800040000000000000',
]);

/** Detects placeholder GUIDs, which identify a machine only as a last resort. */
export function isFactoryUuid(text: string): boolean {
  return factoryUuids.has(uuidDigits(text));
}

/**
 * Returns the digits of a GUID, which ROMs print with blanks, Windows in braces, and VMware with a blank between any
 * two bytes.
 */
function uuidDigits(text: string): string {
  const word = text.trim().toLowerCase();
  return (/^\{(.*)\}$/.exec(word)?.[1] ?? word.replace(/^urn:uuid:/, '')).replace(/[\s-]/g, '');
}

/** Writes printable bytes as text, and others as `hex:...`. */
export function bytesText(bytes: Buffer): string {
  const text = bytes.toString('latin1');
  return /^[\x20-\x7e]+$/.test(text) && !text.startsWith('hex:') ? text : `hex:${bytes.toString('hex')}`;
}

/** Writes a client id: `text:` and the text if all bytes can be printed, else hex digits with colons. */
export function clientIdText(bytes: Buffer): string {
  const text = bytes.toString('latin1');
  return /^[\x20-\x7e]+$/.test(text) ? `text:${text}` : bytes.toString('hex').replace(/..(?=.)/g, '$&:');
}
