// Decodes Windows-1252 by a table of its own, because TextDecoder of some releases of Node.js 20 and 22 decodes it as
// Latin-1.

/** The characters of the bytes 0x80 to 0x9f, by the WHATWG Encoding Standard. All other bytes are as in Latin-1. */
const from0x80 = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ';

export function decodeWindows1252(bytes: Buffer): string {
  return bytes.toString('latin1').replace(/[\x80-\x9f]/g, (byte) => from0x80.charAt(byte.charCodeAt(0) - 0x80));
}
